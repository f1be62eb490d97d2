// The field in which a user names another project.
import { directory, readDirectory } from './directory.js';
import { Failure } from './failure.js';
import { looksLikeId, projectsCalled } from './names.js';
import { isAdmin } from './session.js';
import { html, labelled, nothing, update } from './ui.js';
import { optional } from './work.js';

/** The Image API takes any text as a member or owner, but only a project's ID has an effect. */
export function projectId(typed) {
  const found = projectsCalled(typed.trim(), [...directory.projects.values()]);
  if (found.length > 1) {
    const help = `Enter ${found.map((p) => `“${p.label}”`).join(' or ')}.`;
    throw new Failure(`Several projects are named “${typed}”.`, { help });
  }
  if (!found.length && directory.complete) {
    throw new Failure(`There is no project “${typed}”.`);
  }
  if (!found.length && !looksLikeId(typed.trim())) {
    const help = 'Ask the other project for its ID, which its page Projects shows.';
    throw new Failure(`“${typed}” is neither a project ID nor the name of a project that you can see.`, { help });
  }
  return found[0]?.id ?? typed.trim();
}

export const isUnknownId = (text) => looksLikeId(text) && !directory.projects.has(text) && !directory.complete;

const UNKNOWN = 'This ID is unknown here, so the page cannot check that such a project exists. Compare it again.';

/**
 * Returns {field(), warning(), id(), cleared()} for a control with that name. The names of projects are read
 * meanwhile, and id() waits for them. The suggestions leave out `except`.
 */
export function projectChooser(name, except = '') {
  let [typed, known] = ['', false];
  const reading = optional(readDirectory(true)).then(() => ((known = true), update()));
  const suggestions = () => [...directory.projects.values()].filter((p) => p.id !== except);
  const input = () => html`<input name=${name} list="projects" required autofocus autocomplete="off"
    placeholder=${isAdmin() ? 'Name or ID' : 'ID of the other project'}
    @input=${(event) => ((typed = event.target.value.trim()), update())} />`;
  return {
    field: () => html`${labelled('Project', input())}
      <datalist id="projects">${suggestions().map((p) => html`<option value=${p.label}></option>`)}</datalist>`,
    warning: () =>
      known && isUnknownId(typed) ? html`<div class="note" role="status"><p>${UNKNOWN}</p></div>` : nothing,
    cleared: () => (typed = ''),
    id: async (text) => (await reading, projectId(text)),
  };
}

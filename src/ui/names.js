// The names of projects, which are unique only within a domain. A project is {id, name, domain_id, domain_name}.

const withDomain = (project) => `${project.domain_name ?? project.domain_id} / ${project.name}`;

/** The projects, each with a `label`: its name, and also its domain if another project has that name. */
export function withLabels(projects) {
  const counts = new Map();
  projects.forEach(({ name }) => counts.set(name.toLowerCase(), (counts.get(name.toLowerCase()) ?? 0) + 1));
  return projects.map((p) => ({ ...p, label: counts.get(p.name.toLowerCase()) > 1 ? withDomain(p) : p.name }));
}

export const looksLikeId = (text) => /^[\da-f-]{32,64}$/.test(text);

/** The projects that the user may mean by an ID, a name, or a name with its domain. */
export function projectsCalled(typed, projects) {
  const plain = (text) => text.toLowerCase().replace(/\s*\/\s*/, '/');
  const byId = projects.filter((p) => p.id === typed);
  return byId.length ? byId : projects.filter((p) => [p.name, withDomain(p)].map(plain).includes(plain(typed)));
}

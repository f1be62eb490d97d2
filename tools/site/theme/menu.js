// On a narrow screen, a button shows and hides the list of pages. Without scripts the list stays.
const menu = document.querySelector("#menu");
const showMenu = (shown) => menu.setAttribute("aria-expanded", shown);

menu.hidden = false;
menu.addEventListener("click", () => showMenu(menu.getAttribute("aria-expanded") === "false"));
document.querySelector("#search").addEventListener("input", () => showMenu(false));

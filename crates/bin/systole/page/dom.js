// Builds elements. Strings become text nodes, so nothing from the cluster is parsed as markup.

/** @type {(namespace: string) => Builder} */
const builder = (namespace) => (tag, attributes, ...children) => {
  const element = document.createElementNS(namespace, tag);
  for (const [name, value] of Object.entries(attributes)) {
    element.setAttribute(name, String(value));
  }
  element.append(...children);
  return element;
};

export const html = builder("http://www.w3.org/1999/xhtml");
export const svg = builder("http://www.w3.org/2000/svg");

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @type {(id: string) => string} */
export const valueOf = (id) => /** @type {HTMLInputElement} */ (byId(id)).value;

/** @type {(text: string) => Element} */
export const note = (text) => html("p", { class: "note" }, text);

/** @type {(name: string) => {href: string}} */
export const whyTarget = (name) => ({ href: `#${new URLSearchParams({ why: name })}` });

/** @type {(name: string) => Element} */
export const whyLink = (name) => html("a", whyTarget(name), name);

/**
 * Marks the commands that the server's sentences have between backticks.
 * @type {(text: string) => (Element | string)[]}
 */
export const withCommands = (text) => text.split("`").map((part, index) => (index % 2 ? html("kbd", {}, part) : part));

/** @type {(timeMs: number) => string} */
export const timeOfDay = (timeMs) => new Date(timeMs).toTimeString().slice(0, 8);

/**
 * What the user has opened or closed. It is kept outside the elements, because each poll can replace them.
 * @type {Map<string, boolean>}
 */
const folds = new Map();

/** @type {(key: string, byDefault?: boolean) => boolean} */
export const isOpen = (key, byDefault = false) => folds.get(key) ?? byDefault;

/** @type {(key: string, open: boolean, label: string) => Element} */
export const foldButton = (key, open, label) => html("button", { "data-fold": key, "aria-expanded": String(open) }, label);

/** @type {(key: string, label: string, content: Element[]) => Element} */
export const fold = (key, label, content) => html("div", {}, foldButton(key, isOpen(key), label), ...(isOpen(key) ? content : []));

/** @param {() => void} redraw */
export function onFold(redraw) {
  document.addEventListener("click", ({ target }) => {
    if (target instanceof HTMLElement && target.dataset.fold) {
      const key = target.dataset.fold;
      folds.set(key, target.getAttribute("aria-expanded") !== "true");
      redraw();
      document.querySelectorAll("button").forEach((button) => button.dataset.fold === key && button.focus());
    }
  });
}

/**
 * Replaces only the children that differ, which keeps the focus, the selection and a pending click.
 * @param {string} id
 * @param {Element[]} children
 */
export function update(id, children) {
  const parent = byId(id);
  const old = Array.from(parent.children);
  children.forEach((child, index) => {
    if (index >= old.length) {
      parent.append(child);
    } else if (!old[index].isEqualNode(child)) {
      old[index].replaceWith(child);
    }
  });
  old.slice(children.length).forEach((child) => child.remove());
}

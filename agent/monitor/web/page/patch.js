// Updates only the parts of the document that differ, to preserve the focus, the selection and a
// screen reader's position. Data are inserted as text, never as markup.

// text sets the content of a text-only element, replacing only the part that changed.
export function text(element, s) {
  if (!element.firstChild) element.append("");
  const node = element.firstChild, old = node.data;
  if (old === s) return;
  const most = Math.min(old.length, s.length);
  let head = 0, tail = 0;
  while (head < most && old[head] === s[head]) head++;
  while (tail < most - head && old[old.length - 1 - tail] === s[s.length - 1 - tail]) tail++;
  node.replaceData(head, old.length - head - tail, s.slice(head, s.length - tail));
}

// prose sets the content to s, and renders text in backquotes as code.
export function prose(element, s) {
  const parts = s.split("`").map((part, i) => ({ part, tag: i % 2 ? "code" : "span", key: i }));
  list(element, parts.filter(p => p.part), p => p.tag + p.key, p => document.createElement(p.tag), (e, p) => text(e, p.part));
}

// attribute sets an attribute, or removes it if value is null.
export function attribute(element, name, value) {
  if (element.getAttribute(name) === value) return;
  if (value === null) element.removeAttribute(name);
  else element.setAttribute(name, value);
}

export function show(element, yes) { if (element.hidden === yes) element.hidden = !yes; }

// list keeps one child element per item, in order, matched by key. The element with the focus or
// selection stays in place, and the others move around it.
export function list(parent, items, key, make, fill) {
  const old = new Map([...parent.children].map(e => [e.dataset.key, e]));
  const used = new Set();
  const all = items.map(item => {
    let k = String(key(item));
    while (used.has(k)) k += "+"; // keys may repeat
    used.add(k);
    let e = old.get(k);
    if (e) old.delete(k);
    else (e = make(item)).dataset.key = k;
    fill(e, item);
    return e;
  });
  for (const e of old.values()) e.remove();
  if (!all.length) return;
  let fixed = all.findIndex(e => e.parentNode === parent && hasFocusOrSelection(e));
  if (fixed < 0) fixed = all.findIndex(e => e.parentNode === parent);
  if (fixed < 0) parent.append(all[fixed = 0]);
  for (let i = fixed - 1; i >= 0; i--) if (all[i].nextSibling !== all[i + 1]) parent.insertBefore(all[i], all[i + 1]);
  for (let i = fixed + 1; i < all.length; i++) if (all[i - 1].nextSibling !== all[i]) parent.insertBefore(all[i], all[i - 1].nextSibling);
}

function hasFocusOrSelection(element) {
  const chosen = getSelection();
  return element.contains(document.activeElement) || !chosen.isCollapsed && chosen.containsNode(element, true);
}

// copy creates an element from a template in the page.
export function copy(id) { return document.getElementById(id).content.firstElementChild.cloneNode(true); }

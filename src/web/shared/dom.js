// Builds DOM trees. A string always becomes a text node, so markup in a name or subject stays text.

const HANDLERS = ["onclick", "oninput", "onchange", "onsubmit"];

function nodesOf(children) {
	return children.flat(Infinity).filter(child => child !== null && child !== undefined && child !== false && child !== "");
}

// TAG is "name.class.class". The first child may be an object of attributes and handlers ("onclick").
// Attributes and children that are false, null or undefined are left out, and arrays are flattened.
export function h(tag, ...children) {
	const [name, ...classes] = tag.split(".");
	const element = document.createElement(name);
	const attributes = children[0]?.constructor === Object ? children.shift() : {};

	for (const [key, value] of Object.entries(attributes)) {
		if (key.startsWith("on"))
			element[key] = value;
		else if (value !== false && value !== null && value !== undefined)
			element.setAttribute(key, value === true ? "" : value);
	}
	if (classes.length)
		element.classList.add(...classes);
	element.append(...nodesOf(children));
	return element;
}

export function replace(parent, ...children) {
	parent.replaceChildren(...nodesOf(children));
}

function updateNode(shown, fresh) {
	if (shown.nodeName !== fresh.nodeName || shown.dataset?.key !== fresh.dataset?.key) {
		shown.replaceWith(fresh);
	} else if (shown.nodeType === Node.TEXT_NODE) {
		if (shown.data !== fresh.data)
			shown.data = fresh.data;
	} else {
		for (const name of new Set([...shown.getAttributeNames(), ...fresh.getAttributeNames()])) {
			if (fresh.hasAttribute(name))
				shown.setAttribute(name, fresh.getAttribute(name));
			else if (name !== "aria-busy")
				shown.removeAttribute(name);
		}
		for (const handler of HANDLERS)
			shown[handler] = fresh[handler];
		update(shown, [...fresh.childNodes]);
	}
}

// Like replace(), but it keeps the nodes that are shown, and with them the focus, the selection and a button's busy state.
// The new nodes may be discarded, so no code may refer to them. An element is never reused for another data-key.
export function update(parent, ...children) {
	const shown = [...parent.childNodes];
	const fresh = nodesOf(children).map(child => child instanceof Node ? child : document.createTextNode(child));

	fresh.forEach((node, i) => shown[i] ? updateNode(shown[i], node) : parent.append(node));
	shown.slice(fresh.length).forEach(node => node.remove());
}

let lastId = 0;

export function newId() {
	return `id${++lastId}`;
}

// Moves the focus to the page's heading if the element that had it is gone.
export function recoverFocus() {
	if (document.activeElement === document.body)
		document.querySelector("h1")?.focus({ preventScroll: true });
}

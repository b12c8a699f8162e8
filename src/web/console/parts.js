// Links, fields and dialogs that several pages of the console use.

import { get, path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h, newId, replace } from "../shared/dom.js";
import { field, select } from "../shared/form.js";
import { notify } from "../shared/notice.js";
import { button } from "../shared/widgets.js";

const UNITS = "KMGT";

export const link = (route, text) => h("a", { href: "#" + route }, text);
export const userLink = name => link(path`/users/${name}`, name);
export const commas = items => items.map((item, i) => [i > 0 && ", ", item]);
export const addButton = (text, action) => button(text, action, { kind: "primary", symbol: "plus" });
// A button in a row. SUBJECT completes its text for screen readers.
export const rowButton = (text, subject, action) => button(text, action, { kind: "small", label: `${text} ${subject}` });

export function go(route) {
	location.hash = route;
}

// Returns a function that tells whether the user is still on the current page.
export function watchPage() {
	const title = document.querySelector("h1");
	return () => title.isConnected;
}

// A formDialog() for a change. After a success it shows the notice DONE, and calls AFTER with the response.
// If the user has left the page meanwhile, the notice is enough, and AFTER does not take them elsewhere.
export async function change({ done, after, ...dialog }) {
	const isOnPage = watchPage();
	const result = await formDialog(dialog);
	if (!result)
		return;
	if (done)
		notify(typeof done === "function" ? done(result) : done);
	if (!done || isOnPage())
		await after?.(result);
}

// For a dialog that starts a job.
export const showJob = job => go(path`/jobs/${job.id}`);

// A domain's administrator may leave the domain out of a name.
export function qualified(name, caller) {
	return caller.domain && !name.includes("@") ? `${name}@${caller.domain}` : name;
}

export function withoutEmpty(values) {
	return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== "" && value !== null));
}

// BYTES is null if there is no limit.
export function sizeField(label, name, bytes, ifEmpty = "no limit") {
	let value = bytes / 1024, unit = 0;
	for (; value && value % 1024 === 0 && unit < UNITS.length - 1; unit++)
		value /= 1024;
	return field(label, name, {
		value: typeof bytes === "number" ? `${value} ${UNITS[unit]}iB` : "",
		hint: `For example 500 MiB or 2 GiB. Leave it empty for ${ifEmpty}.`,
	});
}

// The bytes that the text of a sizeField() stands for, or null.
export function parseSize(text) {
	const found = /^(\d+(?:\.\d+)?)\s*([KMGT])(?:i?B)?$/i.exec(text);
	if (!text)
		return null;
	if (!found)
		throw new Error(`“${text}” is not a size. Write a number and a unit, such as 500 MiB or 2 GiB.`);
	return Math.ceil(found[1] * 1024 ** UNITS.indexOf(found[2].toUpperCase())) * 1024;
}

// 80 random bits, without characters that are easily confused.
function randomPassword() {
	const characters = Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => "abcdefghijkmnpqrstuvwxyz23456789"[byte % 32]);
	return characters.join("").match(/.{4}/g).join("-");
}

export function newPasswordField(label, options) {
	const element = field(label, "password", { type: "password", autocomplete: "new-password", ...options });
	const input = element.querySelector("input");
	const row = h("div.with-button");

	function generate() {
		Object.assign(input, { type: "text", value: randomPassword() });
		input.select();
	}
	input.replaceWith(row);
	row.append(input, button("Generate", generate));
	return element;
}

// A field for a user's name that suggests matching users. QUERY has further inputs of the search.
export function userField(label, name, query) {
	const suggestions = h("datalist", { id: newId() });
	let typing;

	async function suggest(input, q) {
		const page = await get("/users", { ...query, q, limit: 8 }).catch(() => null);
		if (input.value.trim() === q)
			replace(suggestions, page?.items.map(user => h("option", { value: user.name }, user.display_name)));
	}
	function oninput({ target }) {
		clearTimeout(typing);
		typing = setTimeout(suggest, 150, target, target.value.trim());
	}
	return [field(label, name, { required: true, list: suggestions.id, oninput }), suggestions];
}

// A choice of the servers that accept users, other than EXCEPT. ANY is the text of the empty choice.
// The servers are added when they are known, so that a dialog opens immediately.
export function serverField({ any, value, except, required }) {
	const element = select("Server", "server", [["", any], ...value ? [[value, value]] : []], { value, required });
	const isOffered = server => !server.drained && server.name !== except && server.name !== value;

	get("/servers").then(
		({ items }) => element.querySelector("select").append(...items.filter(isOffered).map(({ name }) => h("option", { value: name }, name))),
		error => element.append(h("p.hint", `The servers could not be listed. ${error.message}`)));
	return element;
}

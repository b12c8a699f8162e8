// The small parts of which pages are made. A tone is "ok", "notice", "warning", "critical" or "unknown".

import { h } from "./dom.js";
import { size } from "./format.js";
import { icon } from "./icons.js";
import { notify, notifyError } from "./notice.js";

// ACTION may be asynchronous. Clicks are ignored while it runs, and its error becomes a notice.
// KIND is "primary", "danger", "small" or several of them. LABEL replaces TEXT for screen readers.
export function button(text, action, { kind, symbol, label } = {}) {
	async function onclick({ currentTarget: element }) {
		if (element.ariaBusy)
			return;
		element.ariaBusy = "true";
		try {
			await action();
		} catch (error) {
			notifyError(error);
		}
		element.ariaBusy = null;
	}
	return h("button", { type: "button", class: kind, "aria-label": label, onclick }, symbol && icon(symbol), text);
}

// The top of a page. The shell focuses its heading and uses it as the window's title.
export function heading(title, { about, actions, parent } = {}) {
	return h("header.heading",
		h("div", parent && h("p.parent", parent), h("h1", { tabindex: -1 }, title), about && h("p.quiet", about)),
		actions && h("div.actions", actions));
}

export function card(title, { about, actions } = {}, ...content) {
	return h("section.card",
		title && h("header", h("div", h("h2", title), about && h("p.quiet", about)), actions && h("div.actions", actions)),
		content);
}

export const badge = (tone, text) => h("span.badge", { class: tone }, text);
export const state = (tone, text) => h("span.state", { class: tone }, icon(tone), h("span", text));
export const banner = (tone, ...content) => h("div.banner", { class: tone }, icon(tone), h("div", content));
export const empty = (...text) => h("p.empty", text);
export const quiet = (...text) => h("span.quiet", text);

// ROWS are [label, value, optional action]. Rows that are false or have no value are left out.
export function facts(rows) {
	return h("dl.facts", rows.filter(row => row && (row[1] || row[1] === 0)).map(([label, value, action]) =>
		h("div", h("dt", label), h("dd", h("div", value), action))));
}

// The storage in use, in bytes. LIMIT is null if there is none.
export function usage(used, limit) {
	if (limit === null || limit === undefined)
		return h("span", size(used), quiet(", no limit"));
	const tone = used >= limit ? "critical" : used >= 0.9 * limit ? "warning" : "notice";
	return h("span.usage", h("span", size(used), quiet(` of ${size(limit)}`)),
		h("progress", { class: tone, max: limit || 1, value: limit ? used : 1, "aria-label": "Storage in use" }));
}

// Text to copy, such as a secret, which SUBJECT names for screen readers. The clipboard is available only over HTTPS and on localhost.
export function copyable(text, subject) {
	const copy = () => navigator.clipboard.writeText(text).then(() => notify("Copied."));
	return h("div.copyable", h("code", text), navigator.clipboard && button("Copy", copy, { kind: "small", label: subject && `Copy ${subject}` }));
}

// A column is {title, cell(item), kind}. KIND is "number", "actions" or "tight", which does not wrap.
// A column that sorts the table also has onSort(), and while it does so, SORTED() returns "ascending" or "descending".
// On a phone, each row becomes a block, without the columns whose KIND includes "minor". A "long" cell has no label there.
export function table(columns, items, keyOf) {
	const shown = columns.filter(Boolean);
	const header = ({ title, kind, onSort, sorted }) => h("th", { scope: "col", class: kind, "aria-sort": sorted?.() },
		kind === "actions" ? h("span.unseen", "Actions") : onSort ? h("button.sort", { type: "button", onclick: onSort }, title) : title);
	const row = item => h("tr", { "data-key": keyOf?.(item) },
		shown.map(({ title, cell, kind }) => {
			const content = h("div", [cell(item)]);
			return h("td", { class: kind, "data-title": title }, content.hasChildNodes() && content);
		}));

	return h("table", h("thead", h("tr", shown.map(header))), h("tbody", items.map(row)));
}

// A table of one of the API's lists, with a search that follows the typing. It holds one page at a time.

import { get } from "./api.js";
import { h } from "./dom.js";
import { count, number } from "./format.js";
import { icon } from "./icons.js";
import { loaded } from "./load.js";
import { banner, button, empty, table } from "./widgets.js";

const TYPING_MS = 150;

// SEARCH is the label of the search field, if there is to be one. NONE is the text for an empty list.
// QUERY has further inputs of the route, and may be changed before restart(). TOOLS are shown beside the search field.
// The element has the methods reload() and restart(), which returns to the first page.
export function pagedList({ route, query, columns, keyOf, none, search, q = "", onSearch, tools, limit = 50, everyMs }) {
	const announcement = h("p.unseen", { role: "status" });
	let cursors = [null], typing;

	async function fetchPage() {
		const asked = cursors;
		return { ...await get(route, { ...query, q, limit, after: asked.at(-1) }), asked };
	}

	async function turn(to) {
		cursors = to;
		await rows.reload();
		element.focus({ preventScroll: true });
		element.scrollIntoView();
	}

	function pager({ items, next, asked, total }) {
		const first = (asked.length - 1) * limit + 1;
		return h("div.pager", h("span.quiet", items.length > 0 && `${number(first)}–${number(first + items.length - 1)}`, total > 0 && ` of ${number(total)}`),
			asked.length > 1 && button("Previous", () => turn(asked.slice(0, -1)), { kind: "small" }),
			next && button("Next", () => turn([...asked, next]), { kind: "small" }));
	}

	function render(page) {
		const { items, next, asked, total, problem } = page;
		const found = q ? (next && !total ? "More than " : "") + count(total ?? items.length, "result") : "";
		if (announcement.textContent !== found)
			announcement.textContent = found;
		return [problem && banner("warning", problem), items.length ? table(columns, items, keyOf) : empty(q ? `Nothing matches “${q}”.` : asked.length > 1 ? "There are no more." : none),
			(next || asked.length > 1 || total > 0) && pager(page)];
	}

	function restart() {
		cursors = [null];
		return rows.reload();
	}

	function oninput({ target }) {
		clearTimeout(typing);
		typing = setTimeout(() => {
			if (!element.isConnected)
				return;
			q = target.value.trim();
			onSearch?.(q);
			restart();
		}, TYPING_MS);
	}

	const rows = loaded(fetchPage, render, { everyMs });
	const searchField = search && h("div.search", icon("search"),
		h("input", { type: "search", value: q, placeholder: search, "aria-label": search, autocapitalize: "none", spellcheck: "false", oninput }));
	const element = h("div.list", { tabindex: -1 }, (search || tools) && h("div.tools", searchField, tools), announcement, rows);
	return Object.assign(element, { reload: rows.reload, restart });
}

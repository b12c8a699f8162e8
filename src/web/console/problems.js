// The problems on the overview, and the page that explains one kind of problem.

import { get, path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { loaded } from "../shared/load.js";
import { card, facts, heading, quiet, state } from "../shared/widgets.js";
import { link } from "./parts.js";

const MANUAL = "/usr/share/doc/roost/";
const MARKDOWN_LINK = /\[([^\]]+)\]\(([^)]+)\)/g;

// What TEXT has between backticks becomes code. All parts stay text nodes.
const withCode = text => text.split(/`([^`]+)`/).map((part, i) => i % 2 ? h("code", part) : part);

export function problemDetails({ kind, title, text, advice }) {
	return [text !== title && h("p", withCode(text)), advice && h("p", quiet("Next: "), withCode(advice)),
		h("p", link(path`/problems/${kind}`, "About this problem"))];
}

export function problemList(problems) {
	return h("section.card.problems", { "aria-label": "Problems", hidden: !problems.length }, problems.map(problem =>
		h("div", state(problem.severity, [h("span.unseen", `${problem.severity}: `), h("strong", problem.title)]), problemDetails(problem))));
}

// The installed files of the manual's PAGE, and of the pages to which MEANING links.
function manualFiles({ page, meaning }) {
	const own = new URL(`file://${MANUAL}${page}`);
	const linked = [...meaning.matchAll(MARKDOWN_LINK)].map(([, , target]) => new URL(target, own));
	return [...new Set([own, ...linked].map(url => url.pathname + url.hash))];
}

function renderKind(row) {
	return card(row.title, {}, h("p", withCode(row.meaning.replace(MARKDOWN_LINK, "$1"))), facts([
		["Kind", h("code", row.kind)],
		["Severity", row.severities.join(" or ")],
		["In the manual", manualFiles(row).map(file => h("p", h("code", file)))],
	]));
}

export function problemPage({ names: [kind] }) {
	return [heading("About this problem", { parent: link("/cluster", "Overview") }), loaded(() => get(path`/problems/${kind}`), renderKind)];
}

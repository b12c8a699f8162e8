// The overview's card of the mail path: what each frontend's probes have shown.

import { h } from "../shared/dom.js";
import { duration } from "../shared/format.js";
import { card, quiet, state, table } from "../shared/widgets.js";

const STATES = { passed: ["ok", "Passed"], failed: ["critical", "Failed"], unknown: ["unknown", "Being checked"] };

const toneOf = ({ state: name }) => STATES[name]?.[0] ?? "unknown";

// A program with several ports is named once while all of them work.
function partList(parts) {
	const passed = parts.filter(part => parts.every(other => other.title !== part.title || other.state === "passed"));
	const titles = [...new Set(passed.map(part => part.title))];
	return [parts.filter(part => part.state !== "passed").map(part =>
		h("div", state(toneOf(part), [h("strong", part.title), part.address && ` at ${part.address}`, `: ${part.why}`]))),
	titles.length > 0 && h("div", state("ok", titles.join(", ")))];
}

export function mailPathCard({ frontends }) {
	const checking = frontends.filter(frontend => frontend.mail_path);
	return checking.length > 0 && card("Mail path", {}, table([
		{ title: "Frontend", kind: "tight", cell: ({ name }) => h("strong", name) },
		{ title: "State", kind: "tight", cell: ({ mail_path: path }) => state(...STATES[path.state] ?? STATES.unknown) },
		{ title: "Checked", kind: "tight", cell: ({ mail_path: path }) => path.parts.length ? `${duration(path.age_seconds)} ago` : quiet("Not yet") },
		{ title: "Parts", cell: ({ mail_path: path }) => partList(path.parts) },
	], checking, frontend => frontend.name));
}

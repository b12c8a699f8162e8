// The overview's graphs of the last hour or day.

import { get } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { select } from "../shared/form.js";
import { number, percent } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { card } from "../shared/widgets.js";

const EVERY_MS = 30000;
const TITLES = {
	delivered: "Deliveries per minute", sessions: "Sessions", refused_logins: "Refused logins per minute", queued: "Messages in the queue",
	requests: "Requests per minute", served_in_time: "Served in time (%)",
};

function shape(name, attributes, ...children) {
	const element = document.createElementNS("http://www.w3.org/2000/svg", name);

	Object.entries(attributes).forEach(([key, value]) => element.setAttribute(key, value));
	element.append(...children);
	return element;
}

// A round number that is at least PEAK, and whose half is a whole number.
function axisTop(peak) {
	const unit = 10 ** Math.floor(Math.log10(Math.max(peak, 1)));
	return [2, 4, 6, 8, 10].map(factor => factor * unit).find(top => top >= peak);
}

function summary({ latest, peak, total }) {
	if (peak === null)
		return "No figures";
	return [`Latest ${latest === null ? "unknown" : number(latest)}`, `peak ${number(peak)}`, total !== null && `total ${number(total)}`]
		.filter(Boolean).join(", ");
}

// Each minute is one unit wide. The line is interrupted where a minute is unknown.
function plot({ values }, top, label) {
	const line = values.map((value, x) => value === null ? "" : `${x > 0 && values[x - 1] !== null ? "V" : `M${x} `}${top - value}h1`);
	const gaps = values.map((value, x) => value === null ? `M${x} 0h1V${top}h-1z` : "");

	return shape("svg", { viewBox: `0 0 ${values.length} ${top}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
		shape("path", { class: "gaps", d: gaps.join("") }),
		shape("path", { class: "grid", d: [0, top / 2, top].map(y => `M0 ${y}H${values.length}`).join("") }),
		shape("path", { class: "line", d: line.join("") }));
}

// A minute without requests has no share.
function asShare({ name, values, total }, requests) {
	const shares = values.map((value, i) => requests.values[i] ? percent(value, requests.values[i]) : null);
	const lowest = Math.min(...shares.filter(share => share !== null));

	return { name, values: shares, top: 100, text: requests.total ? `Overall ${percent(total, requests.total)}%, lowest ${lowest}%` : "No requests" };
}

function graph(figure) {
	const text = figure.text ?? summary(figure);
	const title = TITLES[figure.name] ?? figure.name, top = figure.top ?? axisTop(figure.peak ?? 0), minutes = figure.values.length;
	const known = figure.values.filter(value => value !== null).length;
	const ago = share => minutes > 60 ? `${share * minutes / 60} h ago` : `${share * minutes} min ago`;
	const axis = (name, labels) => h("div", { class: name, "aria-hidden": "true" }, labels.map(label => h("span", label)));

	return h("figure.graph", { "data-key": figure.name },
		h("figcaption", h("h3", title), h("p.quiet", text)),
		axis("y-axis", [top, top / 2, 0].map(value => number(value))),
		plot(figure, top, `${title}: ${text}. ${known} of the last ${minutes} minutes are known.`),
		axis("x-axis", [ago(1), ago(0.5), "now"]));
}

function render({ figures, notes }) {
	const requests = figures.find(figure => figure.name === "requests");
	const shown = figures.map(figure => figure.name === "served_in_time" ? asShare(figure, requests) : figure);

	return [h("div.graphs", shown.map(graph)),
		h("div", shown.some(figure => figure.values.includes(null)) && h("p.hint", "Shaded periods have no figures."),
			notes.map(note => h("p.hint", `${note.frontend} ${note.text}.`)))];
}

export function graphsCard() {
	let minutes = 60;
	const content = loaded(() => get("/graphs", { minutes }, { timeoutMs: 20000 }), render, { everyMs: EVERY_MS });

	function onchange({ target }) {
		minutes = target.value;
		content.reload();
	}
	return card("Activity", { actions: select("Period", "period", [["60", "Last hour"], ["1440", "Last day"]], { onchange }) }, content);
}

// When the public certificates, the cluster's own and its CA expire.

import { get } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { ago, day } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { card, empty, heading, quiet, state, table } from "../shared/widgets.js";

const STATES = { valid: ["ok", "Valid"], expiring: ["warning", "Expires soon"], invalid: ["critical", "Not valid"], unknown: ["unknown", "Unknown"] };

// Daemons that have the same certificate share a row.
function merged(items, kind) {
	const rows = Map.groupBy(items.filter(item => item.kind === kind), item => JSON.stringify([item.name, item.expires, item.state]));
	return [...rows.values()].map(same => ({ ...same[0], daemons: same.map(item => item.daemon).join(", ") }));
}

function certificateCard(title, about, rows, none) {
	return card(title, { about }, rows.length ? table([
		rows[0].name !== null && { title: "Name", cell: row => h("strong", row.name) },
		{ title: "Used by", cell: row => row.daemons },
		{ title: "State", cell: row => state(...STATES[row.state]) },
		{ title: "Expires", cell: row => row.expires ? [day(row.expires), quiet(", ", ago(row.expires))] : quiet("The daemon does not answer") },
	], rows) : empty(none));
}

function render({ items }) {
	return [
		certificateCard("Public certificates", "Mail clients, browsers and other mail servers get these.", merged(items, "public"),
			"No frontend has reported one. Without it, clients get the cluster's certificate."),
		certificateCard("The cluster's certificates", "The daemons and commands verify these.", merged(items, "cluster"), "The daemons use no TLS."),
		certificateCard("The cluster's CA", "It has issued the cluster's certificates.", merged(items, "authority"), "No daemon has reported one."),
	];
}

export function certificatesPage() {
	return [heading("Certificates"), loaded(() => get("/certificates", {}, { timeoutMs: 20000 }), render, { everyMs: 60000 })];
}

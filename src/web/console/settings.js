// The site's settings and the edits in single hosts' files, as `roost config show` lists them.

import { get } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { loaded } from "../shared/load.js";
import { card, empty, heading, quiet, table } from "../shared/widgets.js";

function settingsCard(title, about, rows, where, none) {
	return card(title, { about }, rows.length ? table([
		{ title: "Key", cell: row => h("strong", row.key) },
		{ title: "Value", cell: row => row.secret ? quiet("Secret") : row.value },
		where,
	], rows) : empty(none));
}

function render({ managed, items }) {
	if (!managed)
		return card("Settings", {}, empty("Setup does not manage this cluster. Each daemon has its own file."));
	return [
		settingsCard("The site's settings", "Change them as root on any host, with roost config set.", items.filter(item => item.origin !== "edit"),
			{ title: "For", cell: row => row.origin }, "Nothing is set."),
		settingsCard("Edits on single hosts", "They win over the settings. A new or replaced host lacks them.", items.filter(item => item.origin === "edit"),
			{ title: "Host and file", cell: row => row.place }, "No host has edits of its own."),
	];
}

export function settingsPage() {
	return [heading("Settings"), loaded(() => get("/settings"), render, { everyMs: 60000 })];
}

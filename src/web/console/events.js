// The history of the cluster: failovers, daemons that stopped and started, and moves.

import { get } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { ago, time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { card, empty, heading, quiet, state } from "../shared/widgets.js";

const EVERY_MS = 5000;
const NONE = "Nothing has happened yet.";

const describe = event => state(event.severity === "warning" ? "warning" : "notice", event.text);

export function recentEvents() {
	const render = ({ items }) => items.length ? h("ul.lines", items.map(event => h("li", describe(event), quiet(ago(event.time))))) : empty(NONE);
	return loaded(() => get("/events", { limit: 5 }), render, { everyMs: EVERY_MS });
}

export function eventsPage({ query }) {
	return [heading("Events", { about: "Failovers, outages and moves, newest first." }), card(null, {}, pagedList({
		route: "/events",
		search: "Search events",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: NONE,
		everyMs: EVERY_MS,
		columns: [
			{ title: "Event", cell: describe },
			{ title: "Server", kind: "tight", cell: event => event.server },
			{ title: "Time", kind: "number", cell: event => time(event.time) },
		],
	}))];
}

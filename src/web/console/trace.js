// "Where is that message?": the events that frontends and backends have recorded about it.

import { get, path } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { field, form, select } from "../shared/form.js";
import { count, time } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { banner, card, empty, heading, table } from "../shared/widgets.js";
import { commas, link } from "./parts.js";

const SEARCHES = [["user", "User"], ["from", "Sender"], ["id", "Message-ID or queue id"], ["mailbox", "Folder"]];

function gaps({ complete, hosts }) {
	const missing = hosts.filter(host => host.state !== "answered");
	const reasonOf = host => host.state === "too_old" ? "its version cannot run this search" : host.reason ?? "it did not answer";
	return (!complete || missing.length > 0) && banner("warning", h("strong", "This result is incomplete."),
		missing.length ? missing.map(host => h("p", `${host.name}: ${reasonOf(host)}`)) : h("p", "Only the newest events are shown."));
}

function lastSeen({ last_seen: places }) {
	return places.length > 0 && banner("notice", h("p", "Last seen in ", commas(places.map(place => [h("strong", place.mailbox), ` as UID ${place.uid}`]))));
}

// All hosts that answered have records from this time on.
function reach({ hosts }) {
	const since = hosts.map(host => host.since).filter(Boolean).sort().at(-1);
	return since && ["The records of all hosts reach back to ", time(since), "."];
}

function followLink({ message_id, delivery_id, queue_id }) {
	const id = message_id ?? delivery_id ?? queue_id;
	return id && link(path`/trace?id=${id}`, "Follow");
}

// The events of one message read best from the first; those of a user or folder, from the last.
function render(by, trace) {
	const events = by === "id" ? trace.events : [...trace.events].reverse();
	return [gaps(trace), by === "id" && lastSeen(trace), card(count(events.length, "event"), { about: reach(trace) },
		!events.length ? empty("Nothing was found. If the message never reached Roost, look in the MTA's log.") : table([
			{ title: "Time", kind: "tight", cell: event => time(event.time) },
			{ title: "Host", kind: "tight", cell: event => event.host },
			{ title: "Event", kind: "long", cell: event => event.text },
			by !== "id" && { kind: "actions", cell: followLink },
		], events))];
}

export function tracePage({ query }) {
	const results = h("div", { "aria-live": "polite" });
	const given = SEARCHES.find(([by]) => query[by])?.[0];

	function submit({ by, text }) {
		rememberQuery({ [by]: text });
		replace(results, loaded(() => get("/trace", { [by]: text }), trace => render(by, trace)));
	}
	if (given)
		submit({ by: given, text: query[given] });
	const fields = [select("Search by", "by", SEARCHES, { value: given }), field("Search for", "text", { value: query[given], required: true })];
	return [heading("Find a message", { about: "See when a message arrived, where it was filed, who moved or deleted it, and what another server answered. A search for a user also shows their refused IMAP commands." }),
		card(null, {}, h("div.inline", form({ fields, action: "Search", submit }))), results];
}

// "Where is that message?": the events that frontends and backends have recorded about it.

import { get, path } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { field, form, select } from "../shared/form.js";
import { count, time } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { banner, card, empty, heading, table } from "../shared/widgets.js";
import { commas, link, withoutEmpty } from "./parts.js";
import { decisionsCard } from "./trace-decisions.js";

const LOOKUPS = [["id", "Message-ID or queue id"], ["mailbox", "Folder"]];

function gaps({ complete, hosts }) {
	const missing = hosts.filter(host => host.state !== "answered" || host.limited);

	function reasonOf(host) {
		if (host.state === "answered")
			return "its version finds only the exact envelope sender, and no subjects";
		return host.state === "too_old" ? "its version cannot run this search" : host.reason ?? "it did not answer";
	}
	return !complete && banner("warning", h("strong", "This result is incomplete."),
		missing.length ? missing.map(host => h("p", `${host.name}: ${reasonOf(host)}`)) : h("p", "Some events are missing, or only the newest are shown."));
}

function subjectsAreOff() {
	return banner("warning", h("strong", "Subjects are not recorded."),
		h("p", "To record those of future mail, run ", h("code", "roost config set trace_subjects yes"), " on a host."));
}

function nothingFound({ records_mta }) {
	return empty("Nothing was found. Try the sender's domain alone, the address that they have used, such as an alias, or the user who expects the message. ", records_mta
		? "Refused mail is recorded too, so a recent message that none of these searches finds has probably not reached this site. Ask its sender for a notice of non-delivery."
		: "If the message never reached Roost, look in the MTA's log.");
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

// The events of one message read best from the first; those of a search, from the last.
function render(search, trace) {
	const events = search.id ? trace.events : [...trace.events].reverse();
	return [
		gaps(trace),
		search.subject && !trace.records_subjects && subjectsAreOff(),
		search.id && lastSeen(trace),
		!search.mailbox && decisionsCard(trace.events),
		card(count(events.length, "event"), { about: reach(trace) }, !events.length ? nothingFound(trace) : table([
			{ title: "Time", kind: "tight", cell: event => time(event.time) },
			{ title: "Host", kind: "tight", cell: event => event.host },
			{ title: "Event", kind: "long", cell: event => event.text },
			!search.id && { kind: "actions", cell: followLink },
		], events)),
	];
}

export function tracePage({ query }) {
	const results = h("div", { "aria-live": "polite" });
	const lookup = LOOKUPS.find(([by]) => query[by])?.[0];

	function show(search) {
		rememberQuery(search);
		replace(results, loaded(() => get("/trace", search), trace => render(search, trace)));
	}
	function submit({ from = "", to = "", user = "", subject = "" }) {
		if (!from && !to && !user && !subject)
			throw new Error("Enter a sender, a recipient, a user or a subject.");
		show(withoutEmpty({ from, to, user, subject }));
	}
	if (lookup)
		show({ [lookup]: query[lookup] });
	else if (query.from || query.to || query.user || query.subject)
		submit(query);
	const fields = [
		field("Sender or domain", "from", { value: query.from }),
		field("Sent to the address", "to", { value: query.to }),
		field("User", "user", { value: query.user }),
		field("Subject contains", "subject", { value: query.subject }),
	];
	const lookupFields = [select("Or look up by", "by", LOOKUPS, { value: lookup }), field("Id or name", "text", { value: query[lookup], required: true })];
	return [
		heading("Find a message", { about: "See why a message was refused or filed as spam, where it is, who moved or deleted it, and what another server answered. A search for a user also shows their refused IMAP commands." }),
		card(null, {},
			h("div.inline", form({ fields, action: "Search", submit })),
			h("div.inline", form({ fields: lookupFields, action: "Look up", kind: "", submit: ({ by, text }) => show({ [by]: text }) }))),
		results,
	];
}

// A user's open sessions, recorded commands, refused logins and application passwords.

import { get, path, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { select } from "../shared/form.js";
import { ago, count, day, time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { banner, button, card, empty, table } from "../shared/widgets.js";
import { userFactorCard } from "./factors.js";
import { change, rowButton } from "./parts.js";
import { slowedCard } from "./slowed-addresses.js";
import { userTabs } from "./user-tabs.js";

const PROTOCOLS = { api: "API", dav: "CalDAV and CardDAV", http: "HTTP", imap: "IMAP", jmap: "JMAP", pop3: "POP3", sieve: "ManageSieve", smtp: "SMTP" };

const RECORDING_TIMES = [["15", "15 minutes"], ["60", "1 hour"], ["1440", "1 day"]];
const SHOWN_COMMANDS = 100;

const protocolName = protocol => PROTOCOLS[protocol] ?? protocol;

function sessionCard(user) {
	const list = pagedList({
		route: "/sessions",
		query: { user },
		none: "No client is connected.",
		everyMs: 10000,
		columns: [
			{ title: "Client", cell: session => [session.address, session.client && h("p.hint", session.client)] },
			{ title: "Protocol", cell: session => protocolName(session.protocol) },
			{ title: "Folder", cell: session => session.folder },
			{ title: "Frontend", cell: session => session.frontend },
			{ title: "Connected", kind: "number", cell: session => ago(session.since) },
		],
	});
	const disconnect = () => change({
		title: `Disconnect ${user}?`,
		text: "Clients can connect again. To prevent that, change the password or disable the user.",
		action: "Disconnect",
		submit: () => remove(path`/users/${user}/sessions`),
		done: ({ ended }) => `${count(ended.length, "session")} ended.`,
		after: list.reload,
	});
	return card("Sessions", { actions: button("Disconnect all", disconnect, { kind: "small" }) }, list);
}

function recordingCard(user) {
	const route = path`/users/${user}/recording`;
	const start = () => change({
		title: `Record the commands of ${user}?`,
		text: "Passwords, messages and search texts are left out. The audit log notes the recording.",
		fields: [select("Duration", "minutes", RECORDING_TIMES, { value: "60" })],
		action: "Record",
		submit: ({ minutes }) => put(route, { minutes: Number(minutes) }),
		done: "The recording has started.",
		after: content.reload,
	});
	const stop = () => change({
		title: "Stop the recording?",
		text: "The commands that were recorded remain readable.",
		action: "Stop",
		submit: () => remove(route),
		done: "The recording was stopped.",
		after: content.reload,
	});
	const render = ({ until, events, complete }, reload) => [
		until && banner("notice", h("p", "Commands are recorded until ", time(until), "."),
			h("p", button("Refresh", reload, { kind: "small" }), " ", button("Stop", stop, { kind: "small" }))),
		(!complete || events.length > SHOWN_COMMANDS) && h("p.hint", "Only the newest commands at the frontends that answered are shown."),
		events.length === 0 ? empty("No command has been recorded.") : table([
			{ title: "Time", kind: "tight", cell: event => time(event.time) },
			{ title: "Client", cell: event => [event.client, event.program && h("p.hint", event.program)] },
			{ title: "Command", kind: "long", cell: event => event.command ?? "Further commands are omitted" },
			{ title: "Answer", kind: "long", cell: event => event.reason },
		], events.slice(-SHOWN_COMMANDS).reverse())];
	const content = loaded(() => get(route), render);
	return card("Recorded commands", { about: "A recording shows what a client sends by IMAP.", actions: button("Record", start, { kind: "small" }) }, content);
}

function refusalCard(user) {
	const render = ({ items }) => items.length === 0 ? empty("The audit log has no refused login of this user.") : table([
		{ title: "Address", cell: refusal => refusal.address },
		{ title: "Protocol", cell: refusal => protocolName(refusal.protocol) },
		{ title: "Reason", cell: refusal => [refusal.reason, refusal.count > 1 && h("p.hint", count(refusal.count, "attempt"))] },
		{ title: "Refused", kind: "number", cell: refusal => ago(refusal.time) },
	], items);
	return card("Last refused logins", {}, loaded(() => get(path`/users/${user}/refused-logins`), render, { everyMs: 10000 }));
}

function appPasswordCard(user) {
	const revoke = ({ name }) => change({
		title: `Revoke ${name}?`,
		text: "The client that uses this password is disconnected, and can no longer log in.",
		action: "Revoke",
		danger: true,
		submit: () => remove(path`/users/${user}/app-passwords/${name}`),
		done: `${name} was revoked.`,
		after: list.reload,
	});
	const list = pagedList({
		route: path`/users/${user}/app-passwords`,
		none: "The user has no application passwords.",
		columns: [
			{ title: "Name", cell: password => password.name },
			{ title: "Valid for", cell: password => password.protocols.map(protocolName).join(", ") || "All protocols" },
			{ title: "Created", kind: "tight", cell: password => day(password.created) },
			{ kind: "actions", cell: password => rowButton("Revoke", password.name, () => revoke(password)) },
		],
	});
	return card("Application passwords", { about: "Users create these on their own page, one for each device." }, list);
}

export function userLoginsPage({ caller, names: [name] }) {
	return [userTabs(name, "/logins"), sessionCard(name), refusalCard(name), caller.role === "admin" && slowedCard(),
		appPasswordCard(name), userFactorCard(name), recordingCard(name)];
}

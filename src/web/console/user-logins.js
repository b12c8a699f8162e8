// A user's open sessions, refused logins and application passwords.

import { get, path, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { ago, count, day } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { button, card, empty, table } from "../shared/widgets.js";
import { userFactorCard } from "./factors.js";
import { change, rowButton } from "./parts.js";
import { userTabs } from "./user-tabs.js";

const PROTOCOLS = { api: "API", dav: "CalDAV and CardDAV", http: "HTTP", imap: "IMAP", jmap: "JMAP", pop3: "POP3", sieve: "ManageSieve", smtp: "SMTP" };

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

export function userLoginsPage({ names: [name] }) {
	return [userTabs(name, "/logins"), sessionCard(name), refusalCard(name), appPasswordCard(name), userFactorCard(name)];
}

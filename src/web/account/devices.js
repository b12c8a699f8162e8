// The view of the mail clients that are connected with the user's account.

import { get, remove } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { count, time } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { button, card, empty, heading, quiet, table } from "../shared/widgets.js";

const KINDS = { dav: "Calendar or contacts app", imap: "Mail app", jmap: "Mail app", pop3: "Mail app", sieve: "Filter editor" };

// A mail app opens several connections. They are shown as one row, with the time of the oldest.
function devicesOf(sessions) {
	const devices = new Map();
	for (const { protocol, address, client, since } of sessions) {
		const key = JSON.stringify([protocol, address, client]);
		const known = devices.get(key) ?? { protocol, address, client, since, connections: 0 };
		devices.set(key, { ...known, since: since < known.since ? since : known.since, connections: known.connections + 1 });
	}
	return [...devices.values()];
}

function deviceTable({ items }) {
	return items.length === 0 ? empty("Nothing is connected right now.") : table([
		{ title: "App", cell: ({ client, protocol, connections }) =>
			h("div.entry", h("strong", client ?? KINDS[protocol] ?? "App"), quiet(`${protocol.toUpperCase()}, ${count(connections, "connection")}`)) },
		{ title: "IP address", cell: ({ address }) => address },
		{ title: "Since", cell: ({ since }) => time(since) },
	], devicesOf(items));
}

async function disconnect() {
	const isDone = await formDialog({
		title: "Sign out everywhere?",
		text: "All mail apps are disconnected, and all browsers are logged out, including this one. " +
			"An app that has a valid password connects again, so first change your password or remove its app password.",
		action: "Sign out everywhere",
		danger: true,
		submit: () => remove("/account/sessions"),
	});
	if (isDone)
		location.reload();
}

export function showDevices() {
	const list = loaded(() => get("/account/sessions"), deviceTable);
	const lastLogin = loaded(() => get("/account"), ({ last_login }) => last_login && h("p.quiet", "The last recorded login of a mail app was on ", time(last_login), "."));

	return [heading("Devices", { about: "The apps that are connected to your mailbox now. Many phones connect only while they check for mail." }),
		card(null, {}, list),
		h("div.actions", button("Sign out everywhere", disconnect, { kind: "danger" }), button("Refresh", list.reload)),
		lastLogin];
}

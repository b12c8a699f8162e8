// A user's folders, and the space that they take.

import { get, path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { count, number, size } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { card, table } from "../shared/widgets.js";
import { userTabs } from "./user-tabs.js";

const MAX_SHOWN = 200;

// "user/ann/Work@example.com" is "Work" to its owner.
function ownName(name, user) {
	const domain = /@[^@]*$/.exec(user)?.[0];
	const local = domain && name.endsWith(domain) ? name.slice(0, -domain.length) : name;
	return local.split("/").slice(2).join("/") || "INBOX";
}

function render(user, { messages, bytes, folders }) {
	const largest = [...folders].sort((a, b) => b.bytes - a.bytes).slice(0, MAX_SHOWN);
	const about = `${count(messages, "message")} in ${count(folders.length, "folder")}.` +
		(folders.length > MAX_SHOWN ? ` The ${MAX_SHOWN} largest folders are shown.` : "");

	return card(`${size(bytes)} in use`, { about }, table([
		{ title: "Folder", cell: folder => h("strong", ownName(folder.name, user)) },
		{ title: "Messages", kind: "number", cell: folder => number(folder.messages) },
		{ title: "Unread", kind: "number", cell: folder => number(folder.unseen) },
		{ title: "Size", kind: "number", cell: folder => size(folder.bytes) },
	], largest));
}

export function userStoragePage({ names: [name] }) {
	return [userTabs(name, "/storage"), loaded(() => get(path`/users/${name}/usage`), usage => render(name, usage))];
}

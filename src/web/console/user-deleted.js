// Restores a user's deleted messages, folders, events and contacts.

import { path, post } from "../shared/api.js";
import { binCard } from "../shared/bin.js";
import { h } from "../shared/dom.js";
import { ago, count, number, size, time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { notify, notifyError } from "../shared/notice.js";
import { button, card, quiet } from "../shared/widgets.js";
import { rowButton } from "./parts.js";
import { userTabs } from "./user-tabs.js";

const subjectOf = message => message.subject || "(no subject)";

function messageCard(user) {
	const route = path`/users/${user}/deleted-messages`;
	const boxes = () => [...list.querySelectorAll("tbody input")];

	async function restore(ids) {
		if (!ids.length)
			throw new Error("Select the messages to restore.");
		const { restored } = await post(route + "/restore", { ids });
		if (restored < ids.length)
			notifyError(new Error(`Only ${number(restored)} of ${count(ids.length, "message")} could be restored.`));
		else
			notify(`Restored ${count(restored, "message")}.`);
		await list.reload();
	}
	function selectAll() {
		const checked = boxes().some(box => !box.checked);
		boxes().forEach(box => box.checked = checked);
	}
	const list = pagedList({
		route,
		search: "Search sender, subject and folder",
		tools: h("div.actions", button("Select all", selectAll),
			button("Restore selected", () => restore(boxes().filter(box => box.checked).map(box => box.value)), { kind: "primary" })),
		none: "There are no deleted messages.",
		columns: [
			{ title: "Message", cell: message => h("label.check", h("input", { type: "checkbox", value: message.id }),
				h("span", h("strong", subjectOf(message)), h("span.hint", message.from))) },
			{ title: "Folder", cell: message => message.folder },
			{ title: "Received", kind: "tight", cell: message => time(message.received) },
			{ title: "Deleted", kind: "tight", cell: message => ago(message.deleted) },
			{ title: "Size", kind: "number minor", cell: message => quiet(size(message.bytes)) },
		],
	});
	return card("Deleted messages", { about: "A restored message returns to the folder from which it was deleted." }, list);
}

function folderCard(user) {
	const route = path`/users/${user}/deleted-folders`;

	async function restore({ id }) {
		const { folders } = await post(route + "/restore", { ids: [id] });
		folders.forEach(folder => notify(`Restored ${folder.restored_as} with ${count(folder.messages, "message")}.`));
		await list.reload();
	}
	const list = pagedList({
		route,
		none: "There are no deleted folders.",
		columns: [
			{ title: "Folder", cell: folder => [h("strong", h("bdi", folder.title ?? folder.folder)), folder.title && h("div", quiet(folder.folder))] },
			{ title: "Deleted", kind: "tight", cell: folder => ago(folder.deleted) },
			{ title: "Messages", kind: "number", cell: folder => number(folder.messages) },
			{ title: "Size", kind: "number", cell: folder => size(folder.bytes) },
			{ kind: "actions", cell: folder => rowButton("Restore", folder.folder, () => restore(folder)) },
		],
	});
	return card("Deleted folders", {}, list);
}

export function userDeletedPage({ names: [name] }) {
	return [userTabs(name, "/deleted"), messageCard(name), folderCard(name), binCard(path`/users/${name}`)];
}

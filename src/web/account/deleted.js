// The view in which users get deleted messages, folders, events and contacts back.

import { getAll, post } from "../shared/api.js";
import { binCard } from "../shared/bin.js";
import { h } from "../shared/dom.js";
import { ago, count } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { notify, notifyError } from "../shared/notice.js";
import { button, card, heading, quiet, table } from "../shared/widgets.js";

const MESSAGES = "/account/deleted-messages", FOLDERS = "/account/deleted-folders";
const PAGE_SIZE = 50;

const folderName = folder => folder.replace(/^INBOX(?=\/|$)/, "Inbox")
	.replace(/^#calendars\/(.+)/, "Calendar ($1)").replace(/^#addressbooks\/(.+)/, "Address book ($1)");
const titleOf = ({ folder, title }) => folderName(title ? folder.replace(/\/.*/, () => "/" + title) : folder);
const isCollection = ({ folder }) => /^#(calendars|addressbooks)\//.test(folder);
const subjectOf = ({ subject }) => subject || "(no subject)";

function messageCard() {
	async function restore(ids, describe) {
		const { restored } = await post(MESSAGES + "/restore", { ids });
		if (restored < ids.length)
			notifyError(new Error(`Only ${restored} of ${count(ids.length, "message")} could be restored.`));
		else
			notify(describe(restored));
		await list.reload();
	}
	const restoreOne = ({ id, folder }) => restore([id], () => `The message is back in ${folderName(folder)}.`);
	const shownIds = () => [...list.querySelectorAll("tr[data-key]")].map(row => row.dataset.key);
	const restoreShown = () => restore(shownIds(), restored => `Restored ${count(restored, "message")}.`);
	const list = pagedList({
		route: MESSAGES,
		search: "Search by sender, subject or folder",
		none: "There are no deleted messages to restore.",
		limit: PAGE_SIZE,
		keyOf: ({ id }) => id,
		columns: [
			{ title: "Message", cell: message => h("div.entry", h("strong", subjectOf(message)), message.from && quiet(message.from)) },
			{ title: "Folder", cell: ({ folder }) => folderName(folder) },
			{ title: "Deleted", kind: "tight", cell: ({ deleted }) => ago(deleted) },
			{ kind: "actions", cell: message => button("Restore", () => restoreOne(message), { kind: "small", label: `Restore ${subjectOf(message)}` }) },
		],
	});
	list.append(h("div.actions.restore-all", button("Restore all that are shown", restoreShown)));
	return card("Messages", {}, list);
}

function folderCard(folders, reload) {
	async function restore({ id, title }) {
		const [restored] = (await post(FOLDERS + "/restore", { ids: [id] })).folders;
		notify(title ? `“${title}” is back.` : `The folder is back as ${folderName(restored.restored_as)}.`);
		await reload();
	}
	return folders.length > 0 && card("Folders", {}, table([
		{ title: "Folder", cell: folder => h("div.entry", h("strong", titleOf(folder)), quiet(count(folder.messages, isCollection(folder) ? "item" : "message"))) },
		{ title: "Deleted", kind: "tight", cell: ({ deleted }) => ago(deleted) },
		{ kind: "actions", cell: folder => button("Restore", () => restore(folder), { kind: "small", label: `Restore ${titleOf(folder)}` }) },
	], folders));
}

export function showDeleted() {
	return [heading("Deleted mail", { about: "Deleted mail, events and contacts are kept here for a while. Look in the trash of your mail app first." }),
		loaded(() => getAll(FOLDERS), folderCard), messageCard(), binCard("/account")];
}

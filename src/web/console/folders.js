// The list of shared folders, and the rights in one folder.

import { get, path, post, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field, select } from "../shared/form.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { readStateRow } from "../shared/sharing.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, button, card, facts, heading } from "../shared/widgets.js";
import { addButton, change, go, link, qualified, rowButton } from "./parts.js";
import { createTeamMailbox } from "./team.js";

const PRESETS = { read: "Read", post: "Read and post", write: "Read and write", all: "All rights" };

function createFolder(caller) {
	return change({
		title: "New shared folder",
		fields: field("Name", "name", { required: true, hint: "For example Sales, Sales/2026 or Sales@example.com." }),
		action: "Create folder",
		submit: ({ name }) => post("/folders", { name: qualified(name, caller) }),
		done: folder => `${folder.name} was created.`,
		after: folder => go(path`/folders/${folder.name}`),
	});
}

export function foldersPage({ caller, query }) {
	return [heading("Shared folders", { actions: addButton("New folder", () => createFolder(caller)) }), card(null, {}, pagedList({
		route: "/folders",
		search: "Search shared folders",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: "There are no shared folders.",
		columns: [
			{ title: "Name", cell: folder => link(path`/folders/${folder.name}`, folder.name) },
			{ title: "Server", kind: "number", cell: folder => folder.server },
		],
	}))];
}

function deleteFolder({ name }) {
	return change({
		title: `Delete ${name}?`,
		text: "This deletes the folder and its messages for all users.",
		fields: checkbox("Delete its subfolders too", "recursive"),
		action: "Delete folder",
		danger: true,
		submit: ({ recursive }) => remove(path`/folders/${name}`, { recursive: recursive || null }),
		done: `${name} was deleted.`,
		after: () => go("/folders"),
	});
}

function rightsCard(folder, caller) {
	const route = path`/folders/${folder.name}/rights`;
	const subfolders = () => checkbox("Apply to the subfolders too", "recursive");
	const grant = () => change({
		title: `Share ${folder.name}`,
		fields: [field("With", "who", { required: true, hint: "A user, group:NAME, or anyone. Their previous rights are replaced." }),
			select("Rights", "rights", Object.entries(PRESETS)), subfolders(),
			caller.role === "admin" && checkbox("Force", "force", { hint: "Accept a user who does not exist yet, or who cannot see the folders of this domain." })],
		action: "Share",
		submit: ({ who, ...values }) => put(route + path`/${who === "anyone" ? who : qualified(who, caller)}`, values),
		done: "The rights were set.",
		after: list.reload,
	});
	const revoke = ({ identifier }) => change({
		title: `Remove the entry for ${identifier}?`,
		fields: subfolders(),
		action: "Remove",
		submit: ({ recursive }) => remove(route + path`/${identifier}`, { recursive: recursive || null }),
		done: "The entry was removed.",
		after: list.reload,
	});
	const list = pagedList({
		route,
		none: "The folder is not shared with anyone yet.",
		columns: [
			{ title: "User or group", cell: ({ identifier }) => identifier[0] === "-" ? [identifier.slice(1), " ", badge("critical", "Denied")] : identifier },
			{ title: "Rights", cell: entry => [PRESETS[entry.preset] ?? entry.preset, " ", h("code.quiet", entry.rights)] },
			{ kind: "actions", cell: entry => rowButton("Remove", entry.identifier, () => revoke(entry)) },
		],
	});
	return card("Rights", { actions: rowButton("Share", "the folder", grant) }, list);
}

// A reply needs a sender, so only a mailbox has one.
function replyRow({ name }, caller) {
	const [, owner, domain] = /^user\/([^/@]+)[^@]*(@.*)?$/.exec(name) ?? [];
	if (owner)
		return ["Automatic reply", link(path`/users/${owner + (domain ?? "")}/sharing`, "Set it for the folder's owner")];
	return ["Automatic reply", "A shared folder sends none. A team mailbox has an address, one read state and a reply, and its members can answer from it.",
		button("New team mailbox", () => createTeamMailbox(caller, name.split("@")[1]), { kind: "small" })];
}

function teamworkCard(folder, caller) {
	const route = path`/folders/${folder.name}/read-state`;
	return card("Working together", {}, loaded(() => get(route), (setting, reload) => facts([readStateRow(route, setting, reload), replyRow(folder, caller)])));
}

export function folderPage({ caller, names: [name] }) {
	return [heading(name, { parent: link("/folders", "All shared folders") }), loaded(() => get(path`/folders/${name}`), folder =>
		[rightsCard(folder, caller), teamworkCard(folder, caller), !folder.name.startsWith("user/") && h("div.actions", button("Delete folder", () => deleteFolder(folder), { kind: "danger" }))])];
}

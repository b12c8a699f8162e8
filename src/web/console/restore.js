// Leads to a user's deleted mail, and restores deleted users.

import { get, path, post } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { field, form } from "../shared/form.js";
import { ago, number } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { card, heading } from "../shared/widgets.js";
import { change, go, qualified, rowButton, showJob, userField, watchPage } from "./parts.js";

function restoreUser({ user, name_taken: isTaken }, caller) {
	return change({
		title: `Restore ${user}?`,
		text: isTaken ? "The name belongs to another user now, so the restored user needs a new one."
			: "The user gets their mail, password, aliases and groups back.",
		fields: isTaken && field("New name", "as", { required: true }),
		action: "Restore",
		submit: values => post(path`/deleted-users/${user}/restore`, isTaken ? { as: qualified(values.as, caller) } : {}),
		after: showJob,
	});
}

export function restorePage({ caller }) {
	async function submit({ name }) {
		const isOnPage = watchPage();
		const user = await get(path`/users/${qualified(name, caller)}`);
		if (isOnPage())
			go(path`/users/${user.name}/deleted`);
	}
	return [heading("Restore", { about: "Deleted mail and users are kept for a limited time, normally a week." }),
		card("Deleted messages and folders", {}, h("div.inline", form({ fields: userField("User", "name"), action: "Show deleted mail", submit }))),
		card("Deleted users", {}, pagedList({
			route: "/deleted-users",
			search: "Search deleted users",
			none: "There are no deleted users.",
			columns: [
				{ title: "Name", cell: deleted => h("strong", deleted.user) },
				{ title: "Deleted", kind: "tight", cell: deleted => ago(deleted.deleted) },
				{ title: "Folders", kind: "number", cell: deleted => number(deleted.folders) },
				{ title: "Messages", kind: "number", cell: deleted => number(deleted.messages) },
				{ kind: "actions", cell: deleted => rowButton("Restore", deleted.user, () => restoreUser(deleted, caller)) },
			],
		}))];
}

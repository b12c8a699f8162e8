// The administrators of the cluster: those of the configuration, and users who are appointed here.

import { path, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { pagedList } from "../shared/list.js";
import { card, heading } from "../shared/widgets.js";
import { addButton, change, link, rowButton, userField, userLink } from "./parts.js";

const isAppointed = admin => admin.source === "appointed";

function appoint(after) {
	return change({
		title: "Appoint an administrator",
		text: "The user gets all rights in this console and the API, with their own password. If anybody else may know that password, change it first.",
		fields: userField("User", "user"),
		action: "Appoint",
		submit: ({ user }) => put(path`/admins/${user}`),
		done: "The administrator was appointed.",
		after,
	});
}

function dismiss({ name }, caller, reload) {
	const isSelf = name === caller.name;
	return change({
		title: `Dismiss ${name}?`,
		text: isSelf ? "You lose your rights and your API tokens, and are logged out." : "Their API tokens and sessions end. They keep their account and their mail.",
		action: "Dismiss",
		danger: true,
		submit: () => remove(path`/admins/${name}`),
		done: `${name} is no longer an administrator.`,
		after: isSelf ? () => location.reload() : reload,
	});
}

export function adminsPage({ caller }) {
	const list = pagedList({
		route: "/admins",
		none: "There are no administrators.",
		columns: [
			{ title: "Name", cell: admin => isAppointed(admin) ? userLink(admin.name) : h("strong", admin.name) },
			{ title: "Kind", cell: admin => isAppointed(admin) ? "Appointed" : "In the configuration file" },
			{ kind: "actions", cell: admin => isAppointed(admin) && rowButton("Dismiss", admin.name, () => dismiss(admin, caller, list.reload)) },
		],
	});
	return [heading("Administrators", {
		about: ["These accounts manage the complete cluster. Customers' administrators are listed with ", link("/domains", "their domains"), "."],
		actions: addButton("New administrator", () => appoint(list.reload)),
	}), card(null, {}, list)];
}

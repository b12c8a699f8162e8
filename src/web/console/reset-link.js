// The buttons that create and revoke the link with which a user sets a new password.

import { path, post, remove } from "../shared/api.js";
import { showDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { select } from "../shared/form.js";
import { time } from "../shared/format.js";
import { banner, copyable } from "../shared/widgets.js";
import { change, rowButton } from "./parts.js";

const showLink = ({ user, url, expires }) => showDialog(`The reset link of ${user}`, [
	h("p", "Give it only to this user. It is not shown again, and expires on ", time(expires), "."),
	copyable(url, "the link"),
	url.startsWith("/") && banner("warning", "The frontends have no public_name, so put their address in front of the link.")]);

const create = name => change({
	title: `Create a reset link for ${name}`,
	text: "The user can set a new password with it once. Until then, the present password stays valid. An earlier link ends.",
	fields: select("Valid for", "hours", [["1", "1 hour"], ["24", "1 day"], ["168", "1 week"]], { value: "24" }),
	action: "Create link",
	submit: ({ hours }) => post(path`/users/${name}/reset-link`, { expires_in_hours: Number(hours) }),
	after: showLink,
});

const revoke = name => change({
	title: `Revoke the reset link of ${name}?`,
	action: "Revoke",
	danger: true,
	submit: () => remove(path`/users/${name}/reset-link`),
	done: ({ revoked }) => revoked ? "The link was revoked." : `${name} has no link.`,
});

// A row for facts().
export const resetLinkRow = ({ name }) => ["Reset link", "For a forgotten password",
	[rowButton("Create", "a reset link", () => create(name)), rowButton("Revoke", "the reset link", () => revoke(name))]];

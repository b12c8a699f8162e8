// A user's account, and the changes that an administrator can make to it.

import { get, patch, path, post, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field } from "../shared/form.js";
import { size, time } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { notifyWarning } from "../shared/notice.js";
import { badge, banner, button, card, facts, quiet, usage } from "../shared/widgets.js";
import { createAlias, hiddenRow } from "./aliases.js";
import { enableUser, leaveUser } from "./leaver.js";
import { change, commas, go, link, newPasswordField, parseSize, qualified, rowButton, serverField, showJob, sizeField } from "./parts.js";
import { resetLinkRow } from "./reset-link.js";
import { toggleRoom } from "./rooms.js";
import { lockUser, sendLimit, unlockUser } from "./sending.js";
import { userTabs } from "./user-tabs.js";
import { userBadges } from "./users.js";

const LOGINS = { cluster: "Stored in the cluster" };

const save = (user, changes) => patch(path`/users/${user.name}`, changes);

function setPassword(user, reload) {
	return change({
		title: `Change the password of ${user.name}`,
		fields: newPasswordField("New password", { required: true }),
		action: "Change password",
		submit: values => save(user, values),
		done: "The password was changed. Application passwords stay valid.",
		after: reload,
	});
}

function setDisplayName(user, reload) {
	return change({
		title: "Change the display name",
		fields: field("Display name", "name", { value: user.display_name, autocapitalize: "words" }),
		action: "Save",
		submit: ({ name }) => save(user, { display_name: name || null }),
		done: "The display name was changed.",
		after: reload,
	});
}

function setQuota(user, reload) {
	return change({
		title: `Change the quota of ${user.name}`,
		fields: sizeField("Quota", "quota", user.quota),
		action: "Save",
		submit: ({ quota }) => save(user, { quota: parseSize(quota) }),
		done: "The quota was changed.",
		after: reload,
	});
}

function disableUser(user, reload) {
	return change({
		title: `Disable ${user.name}?`,
		text: "The user is disconnected and cannot log in. Mail is still delivered. Their forwarding and replies are paused, but those that you set afterwards apply.",
		action: "Disable",
		danger: true,
		submit: () => save(user, { disabled: true }),
		done: `${user.name} is disabled.`,
		after: reload,
	});
}

function release(user, reload) {
	return change({
		title: `Release ${user.name}?`,
		text: "The login was restored from a backup. Its password and application passwords work again, although they may be outdated.",
		action: "Release",
		submit: () => save(user, { held: false }),
		done: `${user.name} is released.`,
		after: reload,
	});
}

// Without the alias, other users' forwarding to the old address would fail, or reach a catch-all.
async function renameAndKeepAddress(user, name, keepsAddress) {
	const renamed = await save(user, { name });
	if (keepsAddress && renamed.name !== user.name)
		await post("/aliases", { address: user.name, targets: [renamed.name] }).catch(error => notifyWarning(`The old address receives no mail: ${error.message}`));
	return renamed;
}

function rename(user, caller) {
	return change({
		title: `Rename ${user.name}`,
		text: "The user keeps their mail, password and aliases, and is disconnected.",
		fields: [field("New name", "name", { value: user.name, required: true }),
			checkbox("Keep the old address as an alias", "keepsAddress", { checked: true, hint: "Otherwise its mail is refused or goes to a catch-all, also mail that other users forward to it." })],
		action: "Rename",
		submit: ({ name, keepsAddress }) => renameAndKeepAddress(user, qualified(name, caller), keepsAddress),
		done: renamed => `${user.name} is now ${renamed.name}.`,
		after: renamed => location.replace(path`#/users/${renamed.name}`),
	});
}

function move(user) {
	return change({
		title: `Move ${user.name}`,
		text: `The mail is on ${user.server}. The user can keep working during the move.`,
		fields: serverField({ any: "Choose a server", except: user.server, required: true }),
		action: "Move",
		submit: values => post(path`/users/${user.name}/move`, values),
		after: showJob,
	});
}

function deleteUser(user) {
	return change({
		title: `Delete ${user.name}?`,
		text: "This deletes the user's login and all of their mail. You can restore the user for a limited time, normally a week.",
		fields: [field("Type the user's name to confirm", "name", { required: true }),
			checkbox("Erase the mail now", "purge", { hint: "The user cannot be restored afterwards." })],
		action: "Delete user",
		danger: true,
		submit({ name, purge }) {
			if (name !== user.name)
				throw new Error(`The name must be ${user.name}.`);
			return remove(path`/users/${user.name}`, { purge: purge || null });
		},
		done: `${user.name} was deleted.`,
		after: () => go("/users"),
	});
}

function quota(user) {
	if (user.quota === undefined)
		return quiet("Unknown");
	return user.quota === null ? "No limit" : user.used === null ? size(user.quota) : usage(user.used, user.quota);
}

function loginCard(user, caller, reload) {
	const badges = userBadges(user);
	if (user.domain_suspended)
		badges.push(" ", badge("warning", "Domain suspended"));
	return card("Login", {}, facts([
		["Name", [user.name, user.admin && [" ", badge("notice", "Administrator")],
			user.domain_admin && [" ", badge("notice", "Domain administrator")]], rowButton("Rename", "the user", () => rename(user, caller))],
		["Display name", user.display_name ?? quiet("None"), rowButton("Change", "the display name", () => setDisplayName(user, reload))],
		["Password", LOGINS[user.login] ?? user.login ?? quiet("Not stored in the cluster"), rowButton("Change", "the password", () => setPassword(user, reload))],
		resetLinkRow(user),
		["State", badges.length ? badges : badge("ok", "Active"), [user.held && rowButton("Release", "the user", () => release(user, reload)),
			user.locked ? rowButton("Unlock", "the user", () => unlockUser(user, reload))
				: rowButton(user.disabled ? "Enable" : "Disable", "the user", () => (user.disabled ? enableUser : disableUser)(user, reload))]],
		...user.wrong_passwords ? [["Wrong passwords", `${user.wrong_passwords} from new addresses in the last hour`]] : [],
		["Room", user.room ? "Accepts invitations while it is free" : quiet("No"), rowButton("Change", "the use as a room", () => toggleRoom(user, reload))],
		hiddenRow(path`/users/${user.name}`, user.hidden, reload),
		["Created", time(user.created)],
	]));
}

function mailCard(user, caller, reload) {
	const isAdmin = caller.role === "admin";
	return card("Mail", {}, facts([
		["Quota", quota(user), user.quota !== undefined && rowButton("Change", "the quota", () => setQuota(user, reload))],
		["Aliases", user.aliases.length ? commas(user.aliases.map(alias => link(path`/aliases/${alias}`, alias))) : quiet("None"),
			rowButton("Add", "an alias", () => createAlias(caller, { target: user.name }, reload))],
		["Server", user.server, isAdmin && rowButton("Move", "the user", () => move(user))],
		["Domain", user.domain && link(path`/domains/${user.domain}`, user.domain)],
		["History", commas([isAdmin && link(path`/trace?user=${user.name}`, "Recent mail"), link(path`/audit?q=${user.name}`, "Changes")].filter(Boolean))],
	]), sendLimit(path`/users/${user.name}`, isAdmin || !(user.admin || user.domain_admin)));
}

export function userPage({ caller, names: [name] }) {
	return [userTabs(name, ""), loaded(() => get(path`/users/${name}`), (user, reload) => [
		user.problem && banner("warning", user.problem),
		h("div.columns", loginCard(user, caller, reload), mailCard(user, caller, reload)),
		h("div.actions", button("User is leaving", () => leaveUser(user, reload), { kind: "danger" }),
			button(user.locked ? "Repeat the lock" : "Lock stolen account", () => lockUser(user, reload), { kind: "danger" }),
			button("Delete user", () => deleteUser(user), { kind: "danger" })),
	])];
}

// The views for the user's password and for application passwords.

import { get, getAll, path, post, put, remove } from "../shared/api.js";
import { confirmWith } from "../shared/credentials.js";
import { formDialog, showDialog } from "../shared/dialog.js";
import { h, replace } from "../shared/dom.js";
import { checkbox, field, form } from "../shared/form.js";
import { day } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { notify } from "../shared/notice.js";
import { banner, button, card, copyable, empty, heading, table } from "../shared/widgets.js";
import { handOver } from "./handover.js";

const currentPassword = () => field("Current password", "current", { type: "password", autocomplete: "current-password", required: true });
// Password managers need the name in the same form.
const hiddenName = name => h("input", { hidden: true, autocomplete: "username", value: name });

function explainRefusal(error) {
	throw error.status === 401 ? new Error("The current password is wrong.") : error;
}

// The session ends with the old password, so the next request carries the new one. Each step is reported by itself.
async function afterChange(credentials, disconnects) {
	const hasFailed = request => request.then(() => false, () => true);
	const isConnected = disconnects && await hasFailed(remove("/account/sessions", {}, { credentials }));

	await hasFailed(post("/login", credentials));
	return [banner("ok", h("strong", "Your password was changed."), h("p", "Enter the new one in your mail apps. App passwords stay valid.")),
		isConnected && banner("warning", h("p", "Some devices may still be connected. Try again under ", h("a", { href: "#/devices" }, "Devices"), "."))];
}

function passwordForm({ name, password: { min_length, needs_factor } }) {
	const element = h("div.stack", { tabindex: -1 });
	const newPassword = (label, key, hint) => field(label, key, { type: "password", autocomplete: "new-password", required: true, minlength: min_length, hint });

	async function submit({ current, password, again, disconnects }) {
		if (password !== again)
			throw new Error("The two new passwords are not the same.");
		if (password === current)
			throw new Error("The new password is the same as the current one.");
		await confirmWith({ name, password: current }).catch(explainRefusal);
		await put("/account/password", { password });
		replace(element, needs_factor ? banner("ok", h("strong", "Your password was changed."), h("p", "Log in again with the new one. App passwords stay valid."))
			: await afterChange({ name, password }, disconnects));
		element.focus();
	}
	element.append(card(null, {}, form({
		fields: [hiddenName(name), currentPassword(),
			newPassword("New password", "password", `At least ${min_length} characters. Several unrelated words make a good password.`),
			newPassword("New password again", "again"),
			!needs_factor && checkbox("Disconnect my devices", "disconnects", { checked: true, hint: "Also those with an app password. The others are disconnected in any case." })],
		action: "Change password",
		submit,
	})));
	return element;
}

export function showPassword() {
	const elsewhere = "Your password is managed by your organization, and cannot be changed here. Your administrator can tell you where to change it.";
	return [heading("Password", { about: "You use it for this page and in your mail apps." }),
		loaded(() => get("/account"), account => account.password.can_change ? passwordForm(account) : banner("notice", elsewhere))];
}

async function addAppPassword(list) {
	const added = await formDialog({
		title: "New app password",
		fields: field("Device or app", "name", { required: true, maxlength: 64, placeholder: "My phone", autocapitalize: "sentences" }),
		action: "Create",
		submit: ({ name }) => post("/account/app-passwords", { name }),
	});
	if (!added)
		return;
	const ways = h("div.stack");

	list.reload();
	handOver(added.password).then(content => replace(ways, content), error => replace(ways, banner("warning", error.message)));
	await showDialog(`Password for “${added.name}”`,
		[h("p", "Enter it in the app instead of your own password. It is shown only this once."), copyable(added.password), ways]);
}

async function removeAppPassword(name, reload) {
	const isRemoved = await formDialog({
		title: `Remove “${name}”?`,
		text: "The app can no longer log in with this password. If the device is lost, also disconnect it under Devices.",
		action: "Remove",
		danger: true,
		submit: () => remove(path`/account/app-passwords/${name}`),
	});
	if (isRemoved) {
		notify("The app password was removed.");
		await reload();
	}
}

export function showAppPasswords() {
	const list = loaded(() => getAll("/account/app-passwords"), (items, reload) => items.length === 0 ? empty("You have no app passwords.") : table([
		{ title: "Device or app", cell: ({ name }) => h("strong", name) },
		{ title: "Created", cell: ({ created }) => day(created) },
		{ kind: "actions", cell: ({ name }) => button("Remove", () => removeAppPassword(name, reload), { kind: "small danger", label: `Remove ${name}` }) },
	], items));

	return [heading("App passwords", { about: "Give each device its own password. If you lose the device, remove only that password." }),
		card(null, {}, list),
		h("div.actions", button("New app password", () => addAppPassword(list), { kind: "primary", symbol: "plus" }))];
}

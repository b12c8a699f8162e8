// The page on which users and administrators manage their own second factors.

import { get, path, post, remove, saveFile, setConfirmation } from "./api.js";
import { plainCode } from "./credentials.js";
import { formDialog, showDialog } from "./dialog.js";
import { h } from "./dom.js";
import { field } from "./form.js";
import { day } from "./format.js";
import { loaded } from "./load.js";
import { notify } from "./notice.js";
import { canUsePasskeys, createPasskey } from "./passkey.js";
import { qrCode } from "./qr.js";
import { banner, button, card, copyable, empty, heading, table } from "./widgets.js";

export const FACTOR_COLUMNS = [
	{ title: "Name", cell: ({ name }) => h("strong", name) },
	{ title: "Kind", cell: ({ kind, host, codes_left }) => ({ passkey: `Passkey for ${host}`, totp: "Authenticator app", recovery: `${codes_left} unused` })[kind] },
	{ title: "Added", kind: "tight", cell: ({ created }) => day(created) },
];

const nameField = value => field("Name of the device", "name", { required: true, maxlength: 64, value, autocapitalize: "sentences" });

async function addPasskey(user) {
	const offer = await get("/login/factor-offer");
	return formDialog({
		title: "New passkey",
		fields: nameField("My passkey"),
		action: "Add",
		submit: async ({ name }) => post("/login/factors", { kind: "passkey", name, passkey: await createPasskey(user, offer) }),
	});
}

async function addApp(user) {
	const { secret } = await get("/login/factor-offer");
	const uri = path`otpauth://totp/${location.hostname}:${user}?secret=${secret}&issuer=${location.hostname}`;
	return formDialog({
		title: "New authenticator app",
		text: "Scan this code with the app, or enter the key below it.",
		fields: [await qrCode(uri, "QR code for the app"), copyable(secret, "the key"),
			h("p", h("a", { href: uri }, "Open in an app on this device")), nameField("My phone"),
			field("Code from the app", "code", { required: true, inputmode: "numeric", autocomplete: "one-time-code" })],
		action: "Add",
		submit: ({ name, code }) => post("/login/factors", { kind: "totp", name, secret, code: plainCode(code) }),
	});
}

function replaceRecoveryCodes() {
	return formDialog({ title: "Replace your recovery codes?", text: "The old codes stop working.", action: "Replace",
		submit: () => post("/login/factors", { kind: "recovery" }) });
}

function showRecoveryCodes(codes) {
	const text = codes.join("\n") + "\n";
	return showDialog("Your recovery codes", [
		h("p", "If you lose your device, each of these codes lets you log in once. Keep them in a safe place. They are shown only this once."),
		h("pre", text), h("p", button("Download", () => saveFile(new Blob([text], { type: "text/plain" }), "recovery-codes.txt")))]);
}

async function removeFactor({ id, name }, reload) {
	const isRemoved = await formDialog({ title: `Remove “${name}”?`, text: "Browsers that have logged in with it must log in again.",
		action: "Remove", danger: true, submit: () => remove(path`/login/factors/${id}`) });
	if (isRemoved) {
		notify("The factor was removed.");
		await reload();
	}
}

export function factorsPage({ caller }) {
	async function add(enrol, reload) {
		const added = await enrol(caller.name);
		if (added?.ticket)
			setConfirmation(added.ticket);
		if (added?.recovery_codes.length)
			await showRecoveryCodes(added.recovery_codes);
		if (added)
			await (caller.must_enrol ? location.reload() : reload());
	}
	const render = ({ items }, reload) => [
		card(null, {}, items.length === 0 ? empty("You have no second factor.") : table([...FACTOR_COLUMNS,
			{ kind: "actions", cell: factor => button("Remove", () => removeFactor(factor, reload), { kind: "small danger", label: `Remove ${factor.name}` }) },
		], items)),
		h("div.actions",
			canUsePasskeys() && button("Add a passkey", () => add(addPasskey, reload), { kind: "primary", symbol: "plus" }),
			button("Add an authenticator app", () => add(addApp, reload), { symbol: "plus" }),
			items.length > 0 && button("New recovery codes", () => add(replaceRecoveryCodes, reload)))];
	const appPassword = caller.role === "user" && !caller.must_enrol ? h("a", { href: "#/app-passwords" }, "app password") : "app password";

	return [heading("Second factors", { about: "A passkey or an authenticator app protects your account even if somebody learns your password." }),
		caller.must_enrol && banner("warning", "Your account must have a second factor. Add one to continue."),
		banner("notice", h("p", "With a second factor, your password stops working in mail and calendar apps. Give each of them an ", appPassword, ".",
			caller.role !== "user" && " Scripts need an API token.")),
		loaded(() => get("/login/factors"), render)];
}

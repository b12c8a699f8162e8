// The section "Devices": scanners and applications that send mail without a mailbox.

import { get, patch, path, post, remove } from "../shared/api.js";
import { showDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { checkbox, field, listOf, textArea } from "../shared/form.js";
import { number } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { badge, banner, card, copyable, facts, quiet, table } from "../shared/widgets.js";
import { addButton, change, commas, qualified, rowButton } from "./parts.js";

const SECURITY = { tls: "SSL/TLS", starttls: "STARTTLS", none: "STARTTLS or none" };
const NETWORKS_HINT = "IP addresses or networks of at most /24, one in each line, as the mail host sees them. Every client there can send as this device.";
const NO_NETWORKS = "Only the cluster's administrator can admit a device by its IP address.";

const passwordField = () => field("Password", "password", {
	type: "password",
	autocomplete: "new-password",
	hint: "Leave it empty to generate one. Choose one only if the device cannot store 23 characters.",
});

function settings(device) {
	return [
		device.password && [h("p", "Copy the password now, because it is not shown again."), copyable(device.password, "the password")],
		facts([["Sender", device.address]]),
		table([
			{ title: "Server", cell: way => way.host ?? location.hostname },
			{ title: "Port", kind: "tight", cell: way => String(way.port) },
			{ title: "Security", cell: way => SECURITY[way.security] },
			{ title: "User name", cell: way => way.user ?? quiet("No login") },
		], device.settings),
		!device.receives_mail && banner("notice", "No user or alias has this address. To get its bounces and replies, create an alias on the page Aliases."),
	];
}

const settingsDialog = (address, content) => showDialog(`Settings for ${address}`, content, { kind: "wide" });
const showSettings = ({ address }) => settingsDialog(address, loaded(() => get(path`/devices/${address}`), settings));
const showResult = reload => device => Promise.all([settingsDialog(device.address, settings(device)), reload()]);

function creationRequest({ address, networks = "", login = true, password }, caller) {
	const list = listOf(networks);
	if (!login && password)
		throw new Error("A password needs a login. Select the login, or leave the password empty.");
	if (!login && !list.length)
		throw new Error("Give the device a login or an IP address.");
	return { address: qualified(address, caller), networks: list.length ? list : undefined, login, password: password || undefined };
}

function createDevice(caller, reload) {
	const isAdmin = caller.role === "admin";
	return change({
		title: "New device",
		fields: [
			field("Sender", "address", { required: true, hint: "For example scanner@example.com. The device can use no other address." }),
			isAdmin ? textArea("Admit without a login from", "networks", { rows: 2, spellcheck: "false", hint: NETWORKS_HINT }) : h("p.hint", NO_NETWORKS),
			isAdmin && checkbox("Give it a login", "login", { hint: "It can then send from anywhere, over TLS. The login opens no mailbox." }),
			passwordField(),
		],
		action: "Create device",
		submit: values => post("/devices", creationRequest(values, caller)),
		after: showResult(reload),
	});
}

function parseLimit(text) {
	if (!/^\d*$/.test(text))
		throw new Error("The limit must be a number, or empty.");
	return text ? Number(text) : null;
}

async function saveDevice(device, { networks, login = true, limit, confirm }) {
	const route = path`/devices/${device.address}`;
	const wanted = networks === undefined ? device.networks : listOf(networks);
	const added = wanted.filter(network => !device.networks.includes(network));

	if (!wanted.length && !(device.login && login))
		throw new Error("A device needs a login or an IP address. To end its access, remove it.");
	await patch(route, {
		add_networks: added.length ? added : undefined,
		remove_networks: device.networks.filter(network => !wanted.includes(network)),
		limit: parseLimit(limit),
		confirm,
	});
	if (!login)
		await remove(route + "/password");
}

function editDevice(device, caller, reload) {
	const isAdmin = caller.role === "admin";
	return change({
		title: `Change ${device.address}`,
		fields: [
			isAdmin && textArea("Admit without a login from", "networks", { value: device.networks.join("\n"), rows: 3, spellcheck: "false", hint: NETWORKS_HINT }),
			device.login && (isAdmin || device.networks.length > 0) && checkbox("Keep its login", "login", { checked: true }),
			field("Recipients in an hour", "limit", { value: String(device.limit ?? ""), inputmode: "numeric", hint: "Leave it empty for the site's default. 0 is no limit." }),
			isAdmin && device.held && checkbox("Let it send again", "confirm", { hint: "It was restored from a backup, which does not know of later changes." }),
		],
		action: "Save",
		submit: values => saveDevice(device, values),
		done: `${device.address} was saved.`,
		after: reload,
	});
}

function newPassword({ address, login }, reload) {
	return change({
		title: `New password for ${address}`,
		text: login ? "The old password stops working immediately." : "The device can then also log in, from anywhere.",
		fields: passwordField(),
		action: "Set password",
		submit: ({ password }) => post(path`/devices/${address}/password`, { password: password || undefined }),
		after: showResult(reload),
	});
}

function removeDevice({ address }, after) {
	return change({
		title: `Remove ${address}?`,
		text: "The device can no longer send. A user or an alias with this address stays.",
		action: "Remove device",
		danger: true,
		submit: () => remove(path`/devices/${address}`),
		done: `${address} was removed.`,
		after,
	});
}

function pauseBadge({ suspended, held }) {
	return suspended ? badge("warning", "Domain suspended") : held && badge("warning", "Held after a restore");
}

function sentCount({ sent, limit }) {
	return [number(sent), limit > 0 && quiet(` of ${number(limit)}`)];
}

export function devicesSection(caller) {
	const list = pagedList({
		route: "/devices",
		none: "There are no devices.",
		columns: [
			{ title: "Sender", cell: device => [h("strong", device.address), " ", pauseBadge(device)] },
			{ title: "Admitted by", cell: device => commas([...device.login ? ["Login"] : [], ...device.networks]) },
			{ title: "Recipients in the last hour", kind: "minor", cell: sentCount },
			{ kind: "actions", cell: device => [
				rowButton("Settings", `for ${device.address}`, () => showSettings(device)),
				rowButton("Change", device.address, () => editDevice(device, caller, list.reload)),
				rowButton("New password", `for ${device.address}`, () => newPassword(device, list.reload)),
				rowButton("Remove", device.address, () => removeDevice(device, list.reload)),
			] },
		],
	});
	return card("Devices", {
		about: "Scanners and applications that send mail without a mailbox. Their mail is signed, and is not treated as spam.",
		actions: addButton("New device", () => createDevice(caller, list.reload)),
	}, list);
}

// The first view: the user's addresses and storage, and a tile for each other view.

import { get } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { icon } from "../shared/icons.js";
import { loaded } from "../shared/load.js";
import { banner, card, facts, heading, quiet, usage } from "../shared/widgets.js";
import { forwardingSummary, vacationSummary } from "./rules.js";

function tile(path, symbol, title, about) {
	return h("a.tile", { href: "#" + path }, icon(symbol), h("span", h("strong", title), about));
}

function stateOf(route, summarize) {
	const element = quiet("Loading…");
	get(route).then(setting => replace(element, summarize(setting)), () => replace(element, "Not available right now"));
	return element;
}

function storageWarning({ used, quota }) {
	if (quota === null || used < 0.9 * quota)
		return null;
	const advice = "Delete mail that you no longer need, and empty the trash in your mail app.";
	return used >= quota ? banner("critical", `Your mailbox is full, so new mail cannot arrive. ${advice}`)
		: banner("warning", `Your mailbox is almost full. ${advice}`);
}

function summary(account) {
	const { name, display_name, addresses, used, quota } = account;
	return [storageWarning(account), card(null, {}, facts([
		["Name", display_name],
		addresses[0] !== name && ["User name", name],
		addresses.length > 0 && [addresses.length > 1 ? "Addresses" : "Address", addresses.map(address => h("p", address))],
		["Storage", used === null ? quiet("Not available right now") : usage(used, quota)],
	]))];
}

export function showOverview() {
	return [heading("Your mail account"), loaded(() => get("/account"), summary), h("div.tiles",
		tile("/out-of-office", "clock", "Out of office", stateOf("/account/vacation", vacationSummary)),
		tile("/forwarding", "forward", "Forwarding", stateOf("/account/forwarding", forwardingSummary)),
		tile("/deleted", "restore", "Deleted mail", quiet("Get messages and folders back")),
		tile("/setup", "mail", "Set up a mail app", quiet("On a phone or computer")),
		tile("/calendars", "calendar", "Calendars and contacts", quiet("Set up, share and import")),
		tile("/password", "key", "Password", quiet("Change your password")),
		tile("/app-passwords", "list", "App passwords", quiet("One password for each device")),
		tile("/devices", "device", "Devices", quiet("See what is connected")))];
}

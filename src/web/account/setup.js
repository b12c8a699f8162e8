// The view that explains how to set up a mail client.

import { get, path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { loaded } from "../shared/load.js";
import { card, facts, heading } from "../shared/widgets.js";

const SECURITY = { tls: "SSL/TLS", starttls: "STARTTLS", none: "None" };

function serverCard(title, server, login) {
	return server && card(title, {}, facts([
		["Server", server.host ?? location.hostname],
		["Port", String(server.port)],
		["Security", SECURITY[server.security]],
		["User name", login],
	]));
}

function instructions({ name, addresses: [address], imap, smtp }) {
	return [
		address && imap && card("iPhone, iPad and Mac", {},
			h("p", "Open this page in Safari and download the profile. Then open Settings, install the profile and enter your password."),
			h("div.actions", h("a.button", { href: path`/mail.mobileconfig?emailaddress=${address}` }, "Download the profile"))),
		card("Thunderbird, Outlook and other apps", {},
			h("p", "Add an account with ", address ? h("strong", address) : "your address", " and your password or an ",
				h("a", { href: "#/app-passwords" }, "app password"), ". If the app does not find the settings, enter these.")),
		h("div.tiles", serverCard("Incoming mail (IMAP)", imap, name), serverCard("Outgoing mail (SMTP)", smtp, name)),
	];
}

export function showSetup() {
	return [heading("Set up a mail app", { about: "Read and send your mail on a phone or computer." }), loaded(() => get("/account"), instructions)];
}

// The view that explains how to set up a mail client.

import { get, path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { field } from "../shared/form.js";
import { loaded } from "../shared/load.js";
import { banner, card, facts, heading } from "../shared/widgets.js";

const SECURITY = { tls: "SSL/TLS", starttls: "STARTTLS", none: "None" };

function serverCard(title, server, login) {
	return server && card(title, {}, facts([
		["Server", server.host ?? location.hostname],
		["Port", String(server.port)],
		["Security", SECURITY[server.security]],
		["User name", login],
	]));
}

// ADDRESS is missing if the site has no domain of its own.
function appleCard(name, address) {
	const urlOf = text => path`/mail.mobileconfig?emailaddress=${text}`;
	const link = h("a.button", { href: urlOf(address ?? name) }, "Download the profile");

	return card("iPhone, iPad and Mac", {},
		h("p", "Open this page in Safari and download the profile. Then open Settings, install the profile and enter your password."),
		!address && field("Your address", "address", { type: "email", placeholder: name + "@example.org", oninput: ({ target }) => link.href = urlOf(target.value) }),
		h("div.actions", link));
}

// Clients derive the login from the address, so an alias would not work.
export const loginAddress = ({ name, addresses }) => addresses.find(own => own === name || own.startsWith(name + "@"));

function instructions({ name, addresses, imap, smtp, password }) {
	const address = loginAddress({ name, addresses });
	return [
		password.needs_factor && banner("notice", h("p", "Your own password does not work in apps. Create an ", h("a", { href: "#/app-passwords" }, "app password"),
			", which comes with a QR code and a profile for Apple's devices.")),
		!password.needs_factor && imap && smtp && appleCard(name, address),
		card("Thunderbird, Outlook and other apps", {},
			h("p", "Add an account with ", address ? h("strong", address) : "your address", password.needs_factor ? " and an " : " and your password or an ",
				h("a", { href: "#/app-passwords" }, "app password"), ". If the app does not find the settings, enter these.")),
		h("div.tiles", serverCard("Incoming mail (IMAP)", imap, name), serverCard("Outgoing mail (SMTP)", smtp, name)),
	];
}

export function showSetup() {
	return [heading("Set up a mail app", { about: "Read and send your mail on a phone or computer." }), loaded(() => get("/account"), instructions)];
}

// Passes a new application password to a device, together with the settings. The password is never part of a URL.

import { get, path, saveFile } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { qrCode } from "../shared/qr.js";
import { button } from "../shared/widgets.js";
import { loginAddress } from "./setup.js";

// An application password has no character that XML would have to escape.
async function downloadProfile(address, password) {
	const response = await fetch(path`/mail.mobileconfig?emailaddress=${address}`);
	if (!response.ok)
		throw new Error("The profile is not available.");
	const profile = (await response.text()).replace(/<key>(Incoming|CalDAV|CardDAV)(MailServer)?Username</g,
		(found, service) => `<key>${service}Password</key><string>${password}</string>${found}`);
	saveFile(new Blob([profile], { type: "application/x-apple-aspen-config" }), "mail.mobileconfig");
}

// Version 1 of the format of Thunderbird's "Export for Mobile".
function thunderbirdSettings({ name, display_name, imap, smtp }, address, password) {
	const server = ({ host, port, security }) => [0, host ?? location.hostname, port, { none: 0, starttls: 2, tls: 3 }[security], 1, name];
	return JSON.stringify([1, [1, 1], [...server(imap), "", password], [[[...server(smtp), password], [address, display_name ?? address]]]]);
}

export async function handOver(password) {
	const account = await get("/account"), address = loginAddress(account);

	if (!address || !account.imap || !account.smtp)
		return [h("p", "To copy it to a phone, scan this code."), await qrCode(password, "QR code with the password")];
	return [
		h("p", "In Thunderbird for Android, choose “Import settings” and scan this code."),
		await qrCode(thunderbirdSettings(account, address, password), "QR code for Thunderbird"),
		h("p", "On an iPhone, iPad or Mac, install the profile. It contains this password, so delete the file afterwards."),
		h("p", button("Download the profile", () => downloadProfile(address, password)))];
}

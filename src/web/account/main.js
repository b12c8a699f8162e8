// The views of the users' page, and their order in the navigation.

import { factorsPage } from "../shared/factors.js";
import { start } from "../shared/shell.js";
import { showCalendars } from "./calendars.js";
import { showDeleted } from "./deleted.js";
import { showDevices } from "./devices.js";
import { showOverview } from "./overview.js";
import { showAppPasswords, showPassword } from "./passwords.js";
import { followResetLink } from "./reset.js";
import { showForwarding, showSenders, showVacation } from "./rules.js";
import { showSetup } from "./setup.js";
import { showSharing } from "./sharing.js";

await followResetLink();
start({
	title: "Mail account",
	nameLabel: "Address or user name",
	pages: () => [
		{ path: "/overview", title: "Overview", symbol: "user", show: showOverview },
		{ path: "/calendars", title: "Calendars and contacts", symbol: "calendar", show: showCalendars },
		{ path: "/out-of-office", title: "Out of office", symbol: "clock", group: "Mail", show: showVacation },
		{ path: "/forwarding", title: "Forwarding", symbol: "forward", group: "Mail", show: showForwarding },
		{ path: "/sharing", title: "Sharing", symbol: "folder", group: "Mail", show: showSharing },
		{ path: "/senders", title: "Senders", symbol: "group", group: "Mail", show: showSenders },
		{ path: "/deleted", title: "Deleted mail", symbol: "restore", group: "Mail", show: showDeleted },
		{ path: "/setup", title: "Set up a mail app", symbol: "mail", group: "Mail", show: showSetup },
		{ path: "/password", title: "Password", symbol: "key", group: "Security", show: showPassword },
		{ path: "/factors", title: "Second factors", symbol: "shield", group: "Security", show: factorsPage },
		{ path: "/app-passwords", title: "App passwords", symbol: "list", group: "Security", show: showAppPasswords },
		{ path: "/devices", title: "Devices", symbol: "device", group: "Security", show: showDevices },
	],
});

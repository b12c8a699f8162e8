// Starts the console, and lists its pages for each kind of administrator.

import { start } from "../shared/shell.js";
import { adminsPage } from "./admins.js";
import { aliasesPage, aliasPage } from "./aliases.js";
import { auditPage } from "./audit.js";
import { backupsPage } from "./backups.js";
import { certificatesPage } from "./certificates.js";
import { clusterPage } from "./cluster.js";
import { domainPage, domainsPage } from "./domains.js";
import { eventsPage } from "./events.js";
import { adminFactorsPage } from "./factors.js";
import { folderPage, foldersPage } from "./folders.js";
import { groupPage, groupsPage } from "./groups.js";
import { jobPage, jobsPage } from "./jobs.js";
import { problemPage } from "./problems.js";
import { queuePage } from "./queue.js";
import { restorePage } from "./restore.js";
import { roomsPage } from "./rooms.js";
import { rulesPage } from "./rules.js";
import { settingsPage } from "./settings.js";
import { tokensPage } from "./tokens.js";
import { tracePage } from "./trace.js";
import { userPage } from "./user.js";
import { userCalendarsPage } from "./user-calendars.js";
import { userDeletedPage } from "./user-deleted.js";
import { userLoginsPage } from "./user-logins.js";
import { userFiltersPage } from "./user-scripts.js";
import { userSharingPage } from "./user-sharing.js";
import { userStoragePage } from "./user-storage.js";
import { usersPage } from "./users.js";

function pages(caller) {
	const isAdmin = caller.role === "admin";
	return [
		isAdmin && { path: "/cluster", show: clusterPage, title: "Overview", symbol: "pulse", group: "Cluster" },
		isAdmin && { path: "/events", show: eventsPage, title: "Events", symbol: "clock", group: "Cluster" },
		isAdmin && { path: "/jobs", show: jobsPage, title: "Moves and jobs", symbol: "move", group: "Cluster" },
		isAdmin && { path: "/backups", show: backupsPage, title: "Backups", symbol: "archive", group: "Cluster" },
		isAdmin && { path: "/certificates", show: certificatesPage, title: "Certificates", symbol: "shield", group: "Cluster" },
		isAdmin && { path: "/settings", show: settingsPage, title: "Settings", symbol: "list", group: "Cluster" },

		{ path: "/users", show: usersPage, title: "Users", symbol: "user", group: "Accounts" },
		{ path: "/domains", show: domainsPage, title: "Domains", symbol: "globe", group: "Accounts" },
		{ path: "/aliases", show: aliasesPage, title: "Aliases", symbol: "forward", group: "Accounts" },
		{ path: "/groups", show: groupsPage, title: "Groups", symbol: "group", group: "Accounts" },
		{ path: "/rooms", show: roomsPage, title: "Rooms", symbol: "calendar", group: "Accounts" },

		{ path: "/folders", show: foldersPage, title: "Shared folders", symbol: "folder", group: "Mail" },
		{ path: "/rules", show: rulesPage, title: "Rules", symbol: "shield", group: "Mail" },
		isAdmin && { path: "/trace", show: tracePage, title: "Find a message", symbol: "search", group: "Mail" },
		isAdmin && { path: "/queue", show: queuePage, title: "Mail queue", symbol: "mail", group: "Mail" },
		{ path: "/restore", show: restorePage, title: "Restore", symbol: "restore", group: "Mail" },

		!isAdmin && { path: "/jobs", show: jobsPage, title: "Jobs", symbol: "move", group: "Administration" },
		isAdmin && { path: "/admins", show: adminsPage, title: "Administrators", symbol: "shield", group: "Administration" },
		{ path: "/audit", show: auditPage, title: "Audit log", symbol: "list", group: "Administration" },
		{ path: "/factors", show: adminFactorsPage, title: "Second factors", symbol: "device", group: "Administration" },
		{ path: "/tokens", show: tokensPage, title: "API tokens", symbol: "key", group: "Administration" },

		{ path: "/users/*", show: userPage },
		{ path: "/users/*/storage", show: userStoragePage },
		{ path: "/users/*/logins", show: userLoginsPage },
		{ path: "/users/*/filters", show: userFiltersPage },
		{ path: "/users/*/sharing", show: userSharingPage },
		{ path: "/users/*/calendars", show: userCalendarsPage },
		{ path: "/users/*/deleted", show: userDeletedPage },
		{ path: "/domains/*", show: domainPage },
		{ path: "/aliases/*", show: aliasPage },
		{ path: "/groups/*", show: groupPage },
		{ path: "/folders/*", show: folderPage },
		{ path: "/jobs/*", show: jobPage },
		isAdmin && { path: "/problems/*", show: problemPage },
	];
}

start({ title: "Roost", pages, refusalHint: "The cluster's administrators also get this answer outside the site's privileged_networks." });

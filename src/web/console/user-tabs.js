// The heading and the tabs that all pages of one user have.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { heading } from "../shared/widgets.js";
import { link } from "./parts.js";

const TABS = { "": "Account", "/storage": "Storage", "/logins": "Logins", "/filters": "Filters", "/sharing": "Sharing", "/calendars": "Calendars", "/deleted": "Deleted mail" };

export function userTabs(name, current) {
	const tab = ([suffix, title]) => h("a", { href: path`#/users/${name}` + suffix, "aria-current": suffix === current && "page" }, title);
	return [heading(name, { parent: link("/users", "All users") }), h("nav.tabs", { "aria-label": "Pages of this user" }, Object.entries(TABS).map(tab))];
}

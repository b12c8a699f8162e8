// The frame around the pages: the login, the navigation, and the routes, which are in the fragment of the URL.

import { h, replace } from "./dom.js";
import { factorsPage } from "./factors.js";
import { icon } from "./icons.js";
import { logIn, logOut } from "./session.js";
import { button, heading } from "./widgets.js";

// Stores the inputs of a page in the URL, for Back and for bookmarks, without showing the page again.
export function rememberQuery(query) {
	const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value)).toString();
	history.replaceState(null, "", (location.hash.split("?")[0] || "#/") + (text && "?" + text));
}

// The values of the "*" segments of PATTERN, or null if PATH does not match.
function match(pattern, path) {
	const found = new RegExp(`^${pattern.replaceAll("*", "([^/]+)")}$`).exec(path);
	try {
		return found && found.slice(1).map(decodeURIComponent);
	} catch {
		return null;
	}
}

function navigation(pages) {
	return pages.filter(page => page.title).map((page, i, listed) => [
		page.group !== listed[i - 1]?.group && h("p.group", page.group),
		h("a", { href: "#" + page.path }, page.symbol && icon(page.symbol), page.title)]);
}

function sidebar(title, caller, pages) {
	const toggle = () => menu.ariaExpanded = String(menu.ariaExpanded !== "true");
	const menu = h("button.plain.menu", { type: "button", "aria-expanded": "false", onclick: toggle }, icon("menu"), "Menu");

	return h("header.sidebar",
		h("p.brand", h("img", { src: "/shared/icon.svg", alt: "", width: 26, height: 26 }), title), menu,
		h("nav", { "aria-label": "Pages", onclick: () => menu.ariaExpanded = "false" }, navigation(pages)),
		h("div.caller", h("p", { title: caller.name }, caller.name), button("Log out", logOut, { kind: "small" })));
}

// Runs the application. OPTIONS are those of logIn(), and pages(caller), which returns an array of
//   {path: "/users/*", show({caller, names, query}), title, symbol, group}
// NAMES are the values of the "*" segments. show() returns the page's elements, beginning with a heading().
// Pages with a TITLE are listed in the navigation, and the first page is the default.
export async function start(options) {
	const root = h("div");
	document.body.prepend(root);
	const caller = await logIn(root, options);
	const pages = caller.must_enrol ? [{ path: "/factors", title: "Second factors", symbol: "shield", show: factorsPage }] : options.pages(caller).filter(Boolean);
	const main = h("main.page");
	const focusHeading = () => main.querySelector("h1").focus({ preventScroll: true });

	function showPage() {
		const [, given, query] = /^#?([^?]*)\??(.*)$/.exec(location.hash);
		const path = given === "" || given === "/" || caller.must_enrol ? pages[0].path : given;
		const page = pages.find(candidate => match(candidate.path, path));

		document.querySelectorAll("dialog").forEach(dialog => dialog.close());
		replace(main, page ? page.show({ caller, names: match(page.path, path), query: Object.fromEntries(new URLSearchParams(query)) })
			: heading("Page not found", { about: "This page does not exist, or you may not use it." }));
		for (const link of root.querySelectorAll(".sidebar nav a"))
			link.ariaCurrent = `#${path}/`.startsWith(link.hash + "/") ? "page" : null;
		document.title = `${main.querySelector("h1").textContent} · ${options.title}`;
		scrollTo(0, 0);
		focusHeading();
	}

	replace(root, h("div.shell", h("button.skip", { type: "button", onclick: focusHeading }, "Skip to the content"),
		sidebar(options.title, caller, pages), main));
	addEventListener("hashchange", showPage);
	// A link to the current page causes no hashchange.
	root.querySelector("nav").addEventListener("click", ({ target }) => target.closest("a")?.hash === location.hash && showPage());
	showPage();
}

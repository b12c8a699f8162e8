// Parts of a page that show data from the API. Data that could not be renewed is marked as out of date.

import { h, recoverFocus, replace, update } from "./dom.js";
import { clock } from "./format.js";
import { banner, button } from "./widgets.js";

const nameOf = control => control.ariaLabel ?? control.textContent;

// Returns an element that shows RENDER(await FETCH(), reload). Its method reload() fetches the data again.
// With EVERY_MS it also does so periodically while it is visible. RENDER must then follow the rules of update().
// It stops when IS_FINAL(data) is true.
export function loaded(fetch, render, { everyMs, isFinal } = {}) {
	const problem = h("div.problem", { role: "alert" });
	const content = h("div.stack", h("p.empty.loading", "Loading…"));
	const element = h("div.loaded", problem, content);
	let newest = 0, loadedAt = null, isDone = false, timer;

	function markStale(reason) {
		content.classList.add("stale");
		if (!loadedAt)
			replace(content);
		update(problem, banner("critical", h("p", reason, loadedAt && ` The data below is from ${clock(loadedAt)}.`),
			button("Try again", reload, { kind: "small" })));
	}

	// If the control with the focus is replaced, its successor gets the focus.
	function show(data) {
		const focused = element.contains(document.activeElement) && document.activeElement;

		(everyMs ? update : replace)(content, render(data, reload));
		content.classList.remove("stale");
		replace(problem);
		loadedAt = Date.now();
		if (focused && !focused.isConnected) {
			[...content.querySelectorAll("button, a")].find(control => nameOf(control) === nameOf(focused))?.focus();
			recoverFocus();
		}
	}

	function poll() {
		if (!element.isConnected)
			return;
		if (!document.hidden)
			return reload();
		content.classList.add("stale");
		document.addEventListener("visibilitychange", poll, { once: true });
	}

	async function reload() {
		const attempt = ++newest;
		const overdue = everyMs && loadedAt && !problem.hasChildNodes() && setTimeout(markStale, everyMs + 5000, "The answer is overdue.");

		clearTimeout(timer);
		element.ariaBusy = loadedAt && everyMs ? null : "true";
		try {
			const data = await fetch();
			if (attempt === newest) {
				show(data);
				isDone = isFinal?.(data);
			}
		} catch (error) {
			if (attempt === newest)
				markStale(error.message);
		}
		clearTimeout(overdue);
		if (attempt !== newest)
			return;
		element.ariaBusy = null;
		if (everyMs && !isDone)
			timer = setTimeout(poll, everyMs);
	}

	reload();
	return Object.assign(element, { reload });
}

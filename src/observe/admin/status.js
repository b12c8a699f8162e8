// Keeps the status page live. The daemon renders everything; this fetches the page again and swaps what has changed.
"use strict";

const EVERY_MS = 2000;
const PATIENCE_MS = 6000;
const lost = document.getElementById("lost");

// Nodes that stay keep the keyboard's focus, and text that is selected for copying.
function update(shown, fresh) {
	if (shown.isEqualNode(fresh))
		return;
	if (shown.childNodes.length !== fresh.childNodes.length || !shown.cloneNode().isEqualNode(fresh.cloneNode()))
		shown.replaceWith(fresh);
	else
		[...fresh.childNodes].forEach((child, i) => update(shown.childNodes[i], child));
}

// A pinned tab shows only its icon.
function showIcon() {
	const mark = document.querySelector(".verdict .mark").cloneNode(true);
	const colours = { ok: "#17753c", warning: "#c77700", critical: "#bb1f25" };
	const link = document.querySelector("link[rel=icon]");

	mark.setAttribute("fill", lost.hidden ? colours[mark.getAttribute("aria-label")] : "gray");
	mark.lastChild.setAttribute("stroke", lost.hidden ? "white" : "none");
	mark.lastChild.setAttribute("stroke-width", "2");
	const icon = "data:image/svg+xml," + encodeURIComponent(new XMLSerializer().serializeToString(mark));
	if (link.href !== icon)
		link.href = icon;
}

function showLoss() {
	const name = document.getElementById("self").textContent;
	const time = document.querySelector("time").textContent;
	const others = [...document.querySelectorAll("tr.ok a")].slice(-3).map(a => a.cloneNode(true));

	lost.replaceChildren(`No contact with ${name} since ${time}. What you see is out of date.`);
	if (others.length > 0)
		lost.append(" Try", ...others);
	lost.hidden = false;
	document.title = "No contact - Roost";
}

async function refresh() {
	try {
		const answer = await fetch(location.pathname, { signal: AbortSignal.timeout(PATIENCE_MS) });
		const page = new DOMParser().parseFromString(await answer.text(), "text/html");

		if (!answer.ok || !page.querySelector("main .verdict"))
			throw new Error("not the status page");
		update(document.querySelector("main"), page.querySelector("main"));
		document.title = page.title;
		lost.hidden = true;
	} catch {
		if (lost.hidden)
			showLoss();
	}
	showIcon();
	setTimeout(refresh, EVERY_MS);
}

showIcon();
setTimeout(refresh, EVERY_MS);

// Line icons on a grid of 24 by 24. They take the color and size of the text, and screen readers skip them.

const RING = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0 -18 0";
const PATHS = {
	ok: RING + "M8 12.5l2.7 2.7l5.3 -6",
	notice: RING + "M12 11v5.5M12 7.7v.1",
	warning: "M12 3.5l9.5 16.5h-19zM12 10v4.5M12 17.2v.1",
	critical: "M8.3 3h7.4l5.3 5.3v7.4l-5.3 5.3h-7.4l-5.3 -5.3v-7.4zM12 7.5v5.5M12 16.3v.1",
	unknown: RING + "M9.5 9.5a2.5 2.5 0 1 1 3.6 2.3q-1.1 .6 -1.1 1.7M12 16.6v.1",
	pulse: "M3 12h4l3 -7l4 14l3 -7h4",
	clock: RING + "M12 7v5l3.5 2",
	user: "M8 8a4 4 0 1 0 8 0a4 4 0 1 0 -8 0M4.5 20.5a7.5 5.5 0 0 1 15 0",
	group: "M5.5 8.5a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0 -7 0M2.5 20a6.5 5 0 0 1 13 0M16 5.2a3.5 3.5 0 0 1 0 6.6M18 15.5q3.5 1.3 3.5 4.5",
	globe: RING + "M3 12h18M12 3q-8 9 0 18q8 -9 0 -18",
	forward: "M14 5l6 6l-6 6M20 11h-9q-7 0 -7 8",
	search: "M4 10.5a6.5 6.5 0 1 0 13 0a6.5 6.5 0 1 0 -13 0M15.5 15.5l5 5",
	restore: "M4 4.5v5h5M4.3 9.5a8.2 8.2 0 1 1 -.2 4.5",
	move: "M16 4l4 4l-4 4M20 8h-15M8 12l-4 4l4 4M4 16h15",
	archive: "M3 4.5h18v4.5h-18zM5 9v10.5h14v-10.5M10 13h4",
	list: "M9 6h11M9 12h11M9 18h11M4 6h1M4 12h1M4 18h1",
	key: "M3.5 16a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0 -9 0M11.3 12.7l8.7 -8.7M16.5 7.5l3 3",
	shield: "M12 3l8 3v6q0 6 -8 9q-8 -3 -8 -9v-6z",
	folder: "M3 5.5h6.5l2 2.5h9.5v11h-18z",
	mail: "M3 5.5h18v13h-18zM3 7l9 6.5l9 -6.5",
	calendar: "M4 5.5h16v15h-16zM4 10h16M8 3v4M16 3v4",
	device: "M7 3h10v18h-10zM11 17.5h2",
	plus: "M12 5v14M5 12h14",
	close: "M6 6l12 12M18 6l-12 12",
	menu: "M4 7h16M4 12h16M4 17h16",
};

export function icon(name) {
	const namespace = "http://www.w3.org/2000/svg";
	const svg = document.createElementNS(namespace, "svg");
	const path = svg.appendChild(document.createElementNS(namespace, "path"));

	svg.setAttribute("class", "icon");
	svg.setAttribute("viewBox", "0 0 24 24");
	svg.setAttribute("aria-hidden", "true");
	path.setAttribute("d", PATHS[name]);
	return svg;
}

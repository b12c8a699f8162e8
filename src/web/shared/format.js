// Formats numbers, sizes and times for people. Times are shown in the browser's time zone.

import { h } from "./dom.js";

const SIZE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function number(value) {
	return value.toLocaleString("en");
}

// "1 user", "1,200 users".
export function count(value, singular, plural = singular + "s") {
	return `${number(value)} ${value === 1 ? singular : plural}`;
}

// Rounded down to a tenth, so that 100 means all.
export const percent = (part, total) => Math.floor(1000 * part / total) / 10;

export function size(bytes) {
	let unit = 0;
	for (; bytes >= 1024 && unit < SIZE_UNITS.length - 1; unit++)
		bytes /= 1024;
	return `${Number(bytes.toFixed(bytes < 10 ? 1 : 0))}\u00a0${SIZE_UNITS[unit]}`;
}

export function duration(seconds) {
	if (seconds < 60)
		return `${Math.floor(seconds)}\u00a0s`;
	if (seconds < 2 * 3600)
		return `${Math.floor(seconds / 60)}\u00a0min`;
	if (seconds < 48 * 3600)
		return `${Math.floor(seconds / 3600)}\u00a0h`;
	return `${Math.round(seconds / 86400)}\u00a0days`;
}

// In these functions, WHEN is an RFC 3339 string, a Date, or milliseconds since 1970.

function timeElement(when, textOf) {
	const date = new Date(when ?? NaN);
	return isNaN(date) ? null : h("time", { datetime: date.toISOString(), title: date.toString() }, textOf(date));
}

function dayOf(date) {
	const year = date.getFullYear() === new Date().getFullYear() ? undefined : "numeric";
	return date.toLocaleDateString("en-GB", { day: "numeric", month: "short", year });
}

export function clock(when) {
	return new Date(when).toLocaleTimeString("en-GB");
}

export const day = when => timeElement(when, dayOf);
export const time = when => timeElement(when, date => `${dayOf(date)}, ${clock(date)}`);

// "5 min ago", or "in 3 days".
export function ago(when) {
	return timeElement(when, date => {
		const seconds = (Date.now() - date) / 1000;
		if (Math.abs(seconds) < 60)
			return seconds > -10 ? "just now" : "in under a minute";
		return seconds > 0 ? `${duration(seconds)} ago` : `in ${duration(-seconds)}`;
	});
}

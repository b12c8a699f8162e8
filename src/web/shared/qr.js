// Draws QR codes. They are black on white in both colour schemes, because some scanners need that.

import { post } from "./api.js";
import { h } from "./dom.js";

const MARGIN = 4;
const SCALE = 4;

export async function qrCode(text, label) {
	const { rows } = await post("/qr-codes", { text });
	const side = (rows.length + 2 * MARGIN) * SCALE;
	const canvas = h("canvas.qr", { width: side, height: side, role: "img", "aria-label": label });
	const pen = canvas.getContext("2d");

	pen.fillStyle = "white";
	pen.fillRect(0, 0, side, side);
	pen.fillStyle = "black";
	pen.scale(SCALE, SCALE);
	rows.forEach((row, y) => [...row].forEach((square, x) => square === "1" && pen.fillRect(x + MARGIN, y + MARGIN, 1, 1)));
	return canvas;
}

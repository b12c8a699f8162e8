// The rules for mail.

import { heading } from "../shared/widgets.js";
import { devicesSection } from "./devices.js";

export function rulesPage({ caller }) {
	return [heading("Rules"), devicesSection(caller)];
}

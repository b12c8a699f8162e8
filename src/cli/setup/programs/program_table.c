/* program_table.c - one row for each program that setup configures beside Postfix. */
#include "site_programs.h"

/* clang-format off */
const struct site_program site_programs[] = {
	{ .name = "Unbound", .executable = "unbound", .packages = "unbound", .unit = "unbound",
	  .loss = "Outgoing mail does not obey DANE, and block lists may refuse this host's resolver.",
	  .files = PROGRAM_FILES({ "unbound.settings", "/etc/unbound/unbound.conf.d/roost.conf", NULL }) },
	{ 0 },
};
/* clang-format on */

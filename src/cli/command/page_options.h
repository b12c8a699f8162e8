/* page_options.h - the options with which a command prints one page of its list. api_run_page() uses them. */
#ifndef ROOST_CLI_PAGE_OPTIONS_H
#define ROOST_CLI_PAGE_OPTIONS_H

#include "command.h"

/* clang-format off */
#define OPTIONS_OF_PAGE \
	{ .name = "--limit", .value = "N", .min = 1, .max = 100000, .help = "List at most N, and then where the next page begins." }, \
	{ .name = "--from", .value = "NEXT", .flags = OPTION_ONCE, .help = "List the page that begins there." }
/* clang-format on */

/* NEXT is empty after the last page. */
static inline void page_print_next(const struct args *a, struct bytes next)
{
	if (args_has(a, "--limit"))
		printer_field(a->out, "next", cell_optional(next));
	if (next.n > 0)
		printer_text(a->out, "next: %.*s\n", BYTES_FMT(next));
}

static inline bool page_fail_unknown(struct fault *why)
{
	return fault_set(why, FAULT_CLIENT, "no page begins there; pass the value of `next` from the previous one");
}

#endif

/* cmd_slowed.c - `roost login slowed|unblock ADDRESS`: the addresses whose logins are slowed after wrong passwords. */
#include <stdio.h>

#include "cmd_session.h"
#include "command.h"
#include "imap_admin.h"
#include "login_throttle.h"

#define SLOWED_ASK_MS 10000 /* longer than a frontend waits for its login process */

static const struct table_column slowed_columns[] = {
	{ .key = "address", .heading = "ADDRESS", .width = -24 },
	{ .key = "frontend", .heading = "FRONTEND", .width = -12 },
	{ .key = "failures", .heading = "FAILURES", .width = 8 },
	{ .key = "pause_s", .heading = "PAUSE", .width = 6 },
	{ 0 },
};

/* "* XSLOWED json" */
static void read_slowed(void *rows_r, const struct imap_value *word)
{
	json_t **rows = rows_r;
	struct bytes json;

	if (*rows == NULL && imap_admin_fields(word, "XSLOWED", &json, 1))
		*rows = json_loadb((const char *)json.p, json.n, 0, NULL);
}

static struct cell slowed_number(const json_t *row, const char *key)
{
	return cell_number((uint64_t)json_integer_value(json_object_get(row, key)));
}

static bool ask_frontend_for_slowed(const struct args *a, const struct cluster *c, const struct cluster_node *f,
                                    struct fault *why)
{
	const struct bytes address = bytes_of(a->operands[0]);
	const char *form = address.n > 0 ? "XSESSIONS \"UNBLOCK\" ?" : "XSESSIONS \"SLOWED\"";
	json_t *rows = NULL, *row;
	bool ok;

	if (!f->is_up && session_probe_frontend(c, f) != NET_PROBE_RESPONDS)
		return fault_set(why, FAULT_TRANSIENT, "it is down or cannot be reached");
	ok = imap_admin_ask_once(a->config, &f->at, SLOWED_ASK_MS, form, &address, read_slowed, &rows, why);
	for (size_t i = 0; (row = json_array_get(rows, i)) != NULL; i++)
		PRINTER_ROW(a->out, cell_str(json_string_value(json_object_get(row, "address"))), cell_str(f->name),
		            slowed_number(row, "failures"), slowed_number(row, "pause_s"));
	json_decref(rows);
	if (!ok && imap_client_is_too_old(why))
		return fault_set(why, FAULT_TRANSIENT, "it is of an earlier release");
	return ok;
}

/* Ask every frontend, even after a failure. False: WHY names all that have failed, and has the cause of the last. */
static bool ask_all_for_slowed(const struct args *a, const struct cluster *c, struct fault *why)
{
	struct buffer failed = { 0 };
	struct fault cause, last;

	printer_list(a->out, "addresses", slowed_columns);
	if (c->front_count == 0)
		return fault_set(why, FAULT_TRANSIENT, "the mupdate server knows no frontend");
	for (size_t i = 0; i < c->front_count; i++) {
		if (ask_frontend_for_slowed(a, c, &c->fronts[i], &cause))
			continue;
		buffer_addf(&failed, "%s%s", failed.n > 0 ? ", " : "", c->fronts[i].name);
		last = cause;
	}
	if (failed.n == 0)
		return true;
	return fault_set(why, FAULT_TRANSIENT, "%s: %s", arena_adopt_str(a->arena, &failed), last.what);
}

static bool run_login_slowed(const struct args *a, struct fault *why)
{
	const char *problem = NULL;
	struct cluster c;

	if (!cluster_read(a->config, &c, why))
		return false;
	if (!ask_all_for_slowed(a, &c, why)) {
		(void)fault_context(why, "the list is incomplete");
		problem = why->what;
		(void)fprintf(stderr, "warning: %s\n", problem);
	}
	printer_field(a->out, "problem", cell_str(problem));
	cluster_fini(&c);
	return true;
}

static bool check_login_unblock(const struct args *a, struct fault *why)
{
	struct throttle_address address;

	return throttle_address_parse(bytes_of(a->operands[0]), &address, why);
}

static bool run_login_unblock(const struct args *a, struct fault *why)
{
	struct cluster c;
	bool ok;

	if (!cluster_read(a->config, &c, why))
		return false;
	ok = ask_all_for_slowed(a, &c, why);
	cluster_fini(&c);
	if (!ok)
		return fault_context(why, "the address is not unblocked everywhere");
	if (a->out->rows == 0)
		printer_text(a->out, "%s had no recent failures\n", a->operands[0]);
	else
		printer_text(a->out, "%s is unblocked at all frontends\n", a->operands[0]);
	return true;
}

/* clang-format off */
const struct cli_command roost_login_slowed = {
	.name = "login slowed",
	.summary = "List the addresses whose logins are slowed",
	.description = "Lists the addresses that have sent wrong passwords within `login_forget_s`, up to the 100 with "
	               "the most failures at each frontend. PAUSE is the number of seconds until the address's next turn.",
	.example = "roost login slowed",
	.manual = "authentication.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.skips_naming_rules = true,
	.run = run_login_slowed,
};

const struct cli_command roost_login_unblock = {
	.name = "login unblock",
	.summary = "Forget the wrong passwords from an address",
	.operands = "ADDRESS",
	.description = "Makes all frontends forget the failures of ADDRESS, and lists them. An IPv6 address stands for "
	               "its /64. The command fails if a frontend does not confirm this. New wrong passwords slow the "
	               "address again, unless it is in `login_trusted_networks`.",
	.example = "roost login unblock 192.0.2.7",
	.manual = "authentication.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.skips_naming_rules = true,
	.check = check_login_unblock,
	.run = run_login_unblock,
};
/* clang-format on */

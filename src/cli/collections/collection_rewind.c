/* collection_rewind.c - `roost calendar rewind` and `roost addressbook rewind`. A dry run always comes first. It shows
 * whether the history is complete, and yields the time to which another rewind can return. */
#include <inttypes.h>

#include "collection_actions.h"
#include "printer.h"
#include "utc.h"

static const char *const summed_counts[] = { "restored", "reverted", "removed", "scheduled", "resent", NULL };

json_t *collection_call_until_done(struct collection_remote *r, const char *action, json_t *arguments,
                                   struct fault *why)
{
	json_t *total = NULL;

	do {
		json_t *next = collection_remote_call(r, action, json_incref(arguments), BYTES_NONE, why);

		for (const char *const *key = summed_counts; next != NULL && *key != NULL; key++) {
			const uint64_t sum = json_get_number(total, *key) + json_get_number(next, *key);

			(void)json_object_set_new(next, *key, json_integer((json_int_t)sum));
		}
		json_decref(total);
		total = next;
	} while (json_get_flag(total, "more"));
	json_decref(arguments);
	return total;
}

/* UNDO is NULL for a dry run. */
static void print_rewind(struct printer *out, const json_t *result, const char *undo)
{
	static const struct table_column columns[] = { { .key = "title" }, { .key = "reason" }, { 0 } };
	static const char *const counts[] = { "restored", "reverted", "removed", "skipped" };
	const uint64_t scheduled = json_get_number(result, "scheduled");
	const uint64_t changes = json_get_number(result, "restored") + json_get_number(result, "reverted") +
	                         json_get_number(result, "removed");
	const json_t *skip;
	size_t i;

	printer_text(out, "%s", undo == NULL ? "dry run: " : "");
	for (i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
		printer_field(out, counts[i], cell_number(json_get_number(result, counts[i])));
		printer_text(out, "%s%" PRIu64 " %s", i > 0 ? ", " : "", json_get_number(result, counts[i]), counts[i]);
	}
	printer_text(out, "\n");
	printer_field(out, "scheduled", cell_number(scheduled));
	if (scheduled > 0)
		printer_text(out, "meetings whose participants %s notified: %" PRIu64 "\n",
		             undo == NULL ? "may be" : "are", scheduled);
	printer_field(out, "complete", cell_bool(json_get_flag(result, "complete")));
	printer_field(out, "undo", cell_str(changes > 0 ? undo : NULL));
	printer_list(out, "skips", columns);
	json_array_foreach (json_object_get(result, "skips"), i, skip) {
		PRINTER_ROW(out, cell_str(json_get_text(skip, "title")), cell_str(json_get_text(skip, "reason")));
		printer_text(out, "skipped \"%s\": %s\n", json_get_text(skip, "title"), json_get_text(skip, "reason"));
	}
	if (!json_get_flag(result, "complete"))
		printer_text(out,
		             "the history of that time is incomplete, so items may be missing, and later ones stay\n");
	if (undo != NULL && changes > 0)
		printer_text(out, "to undo this, rewind to %s\n", undo);
}

static json_t *send_rewind(struct collection_remote *r, bool is_dry, struct fault *why)
{
	return collection_call_until_done(r, "rewind",
	                                  json_pack("{s:I s:b}", "time", (json_int_t)args_number(r->args, "--to", 0),
	                                            "dry", is_dry),
	                                  why);
}

/* A master that has failed has not reported its changes. They are the part of PLAN that is not left to do. */
static void recount_rewind(struct collection_remote *r, const json_t *plan, json_t *result)
{
	struct fault why;
	json_t *left = send_rewind(r, true, &why);

	if (left == NULL)
		printer_text(r->args->out, "the rewind was interrupted, so these numbers may be too low\n");
	for (const char *const *key = summed_counts; left != NULL && *key != NULL; key++) {
		const json_int_t done = (json_int_t)json_get_number(plan, *key) -
		                        (json_int_t)json_get_number(left, *key);

		if (done > (json_int_t)json_get_number(result, *key))
			(void)json_object_set_new(result, *key, json_integer(done));
	}
	json_decref(left);
}

static bool is_rewind_refused(const struct collection_remote *r, const json_t *plan)
{
	return !json_get_flag(plan, "complete") && !args_has(r->args, "--partial");
}

static bool carry_out_rewind(struct collection_remote *r, const json_t *plan, struct fault *why)
{
	char undo[UTC_TEXT];
	json_t *result;
	bool is_done;

	if (is_rewind_refused(r, plan))
		return fault_set(
			why, FAULT_LIMIT,
			"the history of that time is incomplete, so nothing was changed; choose a later time, or "
			"restore the remaining versions with --partial");
	utc_text((int64_t)json_get_number(plan, "now"), "%Y-%m-%dT%H:%M:%SZ", undo);
	if ((result = send_rewind(r, false, why)) == NULL)
		return fault_context(why, "the rewind is unfinished; repeat it, or rewind to %s to undo it", undo);
	if (json_get_number(result, "resent") > 0)
		recount_rewind(r, plan, result);
	print_rewind(r->args->out, result, undo);
	is_done = json_get_number(result, "skipped") == 0 &&
	          (json_get_flag(result, "complete") || args_has(r->args, "--partial"));
	json_decref(result);
	return is_done || fault_set(why, FAULT_LIMIT, "not all items are as they were at that time");
}

/* Seconds since 1970 have ten digits from 2001 on, so another number is probably a date. */
static bool check_rewind_time(const char *text, struct fault *why)
{
	const struct bytes digits = bytes_of(text);
	uint64_t seconds;

	return digits.n == 10 || !bytes_to_u64(digits, UINT64_MAX, &seconds) ||
	       fault_set(why, FAULT_CLIENT, "%s would mean seconds since 1970; write a date as YYYY-MM-DD", text);
}

bool collection_action_rewind(struct collection_remote *r, struct fault *why)
{
	json_t *plan = check_rewind_time(args_text(r->args, "--to"), why) ? send_rewind(r, true, why) : NULL;
	bool ok = plan != NULL;

	if (ok && args_has(r->args, "--dry-run"))
		print_rewind(r->args->out, plan, NULL);
	else if (ok)
		ok = carry_out_rewind(r, plan, why);
	if (ok && is_rewind_refused(r, plan))
		printer_text(r->args->out, "without --partial, this rewind would be refused\n");
	json_decref(plan);
	return ok;
}

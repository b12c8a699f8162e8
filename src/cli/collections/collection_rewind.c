/* collection_rewind.c - `roost calendar rewind` and `roost addressbook rewind`. A dry run always comes first. It shows
 * whether the history is complete, and yields the time to which another rewind can return. */
#include <inttypes.h>

#include "collection_actions.h"
#include "printer.h"
#include "utc.h"

json_t *collection_call_until_done(struct collection_remote *r, const char *action, json_t *arguments,
                                   struct fault *why)
{
	static const char *const counts[] = { "restored", "reverted", "removed", "scheduled" };
	json_t *total = NULL;

	do {
		json_t *next = collection_remote_call(r, action, json_incref(arguments), BYTES_NONE, why);

		for (size_t i = 0; next != NULL && i < sizeof(counts) / sizeof(counts[0]); i++) {
			const uint64_t sum = json_get_number(total, counts[i]) + json_get_number(next, counts[i]);

			(void)json_object_set_new(next, counts[i], json_integer((json_int_t)sum));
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
	const json_t *skip;
	size_t i;

	printer_text(out, "%s", undo == NULL ? "dry run: " : "");
	for (i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
		printer_field(out, counts[i], cell_number(json_get_number(result, counts[i])));
		printer_text(out, "%s%" PRIu64 " %s", i > 0 ? ", " : "", json_get_number(result, counts[i]), counts[i]);
	}
	printer_text(out, "\n");
	printer_field(out, "complete", cell_bool(json_get_flag(result, "complete")));
	printer_field(out, "undo", cell_str(undo));
	printer_list(out, "skips", columns);
	json_array_foreach (json_object_get(result, "skips"), i, skip) {
		PRINTER_ROW(out, cell_str(json_get_text(skip, "title")), cell_str(json_get_text(skip, "reason")));
		printer_text(out, "skipped \"%s\": %s\n", json_get_text(skip, "title"), json_get_text(skip, "reason"));
	}
	if (!json_get_flag(result, "complete"))
		printer_text(out,
		             "the history of that time is incomplete, so items may be missing, and later ones stay\n");
	if (undo != NULL)
		printer_text(out, "to undo this, rewind to %s\n", undo);
}

static json_t *send_rewind(struct collection_remote *r, bool is_dry, struct fault *why)
{
	return collection_call_until_done(r, "rewind",
	                                  json_pack("{s:I s:b}", "time", (json_int_t)args_number(r->args, "--to", 0),
	                                            "dry", is_dry),
	                                  why);
}

static bool carry_out_rewind(struct collection_remote *r, const json_t *plan, struct fault *why)
{
	char undo[UTC_TEXT];
	json_t *result;
	bool is_done;

	if (!json_get_flag(plan, "complete") && !args_has(r->args, "--partial"))
		return fault_set(
			why, FAULT_LIMIT,
			"the history of that time is incomplete, so nothing was changed; choose a later time, or "
			"restore the remaining versions with --partial");
	utc_text((int64_t)json_get_number(plan, "now"), "%Y-%m-%dT%H:%M:%SZ", undo);
	if ((result = send_rewind(r, false, why)) == NULL)
		return fault_context(why, "the rewind is unfinished; repeat it, or rewind to %s to undo it", undo);
	print_rewind(r->args->out, result, undo);
	is_done = json_get_number(result, "skipped") == 0 &&
	          (json_get_flag(result, "complete") || args_has(r->args, "--partial"));
	json_decref(result);
	return is_done || fault_set(why, FAULT_LIMIT, "not all items are as they were at that time");
}

bool collection_action_rewind(struct collection_remote *r, struct fault *why)
{
	json_t *plan = send_rewind(r, true, why);
	bool ok = plan != NULL;

	if (ok && args_has(r->args, "--dry-run"))
		print_rewind(r->args->out, plan, NULL);
	else if (ok)
		ok = carry_out_rewind(r, plan, why);
	json_decref(plan);
	return ok;
}

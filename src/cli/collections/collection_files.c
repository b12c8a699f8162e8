/* collection_files.c - imports and exports .ics and .vcf files. The command splits a file and sends it in batches, so
 * the server never holds all of it, and the user's clients can write in between.
 *
 * The items can be far larger than their file, so the command holds only one batch of them. It splits the file twice:
 * first to check it against the limits, and then to send it. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "arena_grow.h"
#include "collection_actions.h"
#include "command.h"
#include "dav_limits.h"
#include "dav_manage_wire.h"
#include "file.h"
#include "ical.h"
#include "mime_syntax.h"
#include "vcard.h"

#define IMPORT_BATCH_BYTES (1u << 20)
#define MAX_SPLIT_BYTES (256u << 20) /* each event gets a copy of its time zones */
#define MAX_LISTED_REFUSALS 1000
#define MAX_ITEM_LABEL 200 /* bytes */

struct file_item {
	struct bytes uid, title;
	const char *refusal; /* NULL unless it was refused */
};

struct file_import {
	struct collection_remote *remote;
	struct arena arena;
	bool replaces_newer;
	uint64_t max_call_bytes;
	struct file_item *items;
	size_t count, capacity;
	size_t total, bytes; /* of all items in the file */
	struct buffer batch; /* the items from DONE on that are not refused */
	struct fault *why;
	bool has_failed;
	size_t done; /* the items before it have an outcome */
	uint64_t added, replaced, unchanged, outdated, refused;
};

/* The event, task or card that gives a resource its UID. */
static const struct vcomponent *main_component_of(const struct vcomponent *root)
{
	const struct vcomponent *c = vcomponent_is(root, "VCALENDAR") ? root->children : root;

	while (vcomponent_is(c, "VTIMEZONE"))
		c = c->next;
	return c;
}

/* The first line of TEXT, shortened, and in UTF-8. */
static struct bytes item_label(struct bytes text, struct arena *a)
{
	struct buffer label = { 0 };

	(void)charset_to_utf8(BYTES_NONE, bytes_cut(&text, '\n'), &label);
	if (label.n > MAX_ITEM_LABEL) {
		for (label.n = MAX_ITEM_LABEL; label.n > 0 && (label.p[label.n] & 0xc0) == 0x80;)
			label.n--;
	}
	return arena_adopt(a, &label);
}

/* RESOURCE has been decoded, so its labels are better than those of the file. */
static void label_file_item(struct file_import *f, struct file_item *item, const struct vfile_item *source,
                            struct bytes resource)
{
	struct arena scratch = { 0 };
	const struct vcomponent *c = main_component_of(vobject_parse(resource, &scratch, NULL));
	const struct bytes title = c != NULL ? vobject_value(c, f->remote->is_calendar ? "SUMMARY" : "FN")
	                                     : source->title;

	item->uid = item_label(c != NULL ? vobject_value(c, "UID") : source->uid, &f->arena);
	item->title = item_label(vobject_unescape(title, &scratch), &f->arena);
	arena_fini(&scratch);
}

static bool measure_file_item(void *arg, const struct vfile_item *source, struct bytes resource)
{
	struct file_import *f = arg;

	f->total++;
	f->bytes += resource.n;
	return f->total <= DAV_MAX_IMPORT_ITEMS && f->bytes <= MAX_SPLIT_BYTES;
}

static bool check_import_file(struct file_import *f, struct bytes file, struct fault *why)
{
	if (!(f->remote->is_calendar ? ical_split : vcard_split)(file, measure_file_item, f, why))
		return fault_context(why, "nothing was imported");
	if (f->total > DAV_MAX_IMPORT_ITEMS || f->bytes > MAX_SPLIT_BYTES)
		return fault_set(
			why, FAULT_CLIENT,
			"nothing was imported, because the file has more than %d items, or they need more than "
			"%u MiB with their time zones; split it",
			DAV_MAX_IMPORT_ITEMS, MAX_SPLIT_BYTES >> 20);
	return true;
}

static void count_import_results(struct file_import *f, const json_t *results)
{
	for (size_t sent = 0; f->done < f->count; f->done++) {
		struct file_item *item = &f->items[f->done];
		const json_t *result = item->refusal == NULL ? json_array_get(results, sent++) : NULL;
		const struct bytes outcome = bytes_of(json_string_value(result));

		if (item->refusal == NULL && outcome.n == 0)
			item->refusal = arena_str(&f->arena, bytes_of(json_get_text(result, "refused")));
		f->added += bytes_equal_str(outcome, "added");
		f->replaced += bytes_equal_str(outcome, "replaced");
		f->unchanged += bytes_equal_str(outcome, "unchanged");
		f->outdated += bytes_equal_str(outcome, "outdated");
		f->refused += item->refusal != NULL;
	}
}

static bool send_import_batch(struct file_import *f, struct fault *why)
{
	json_t *response = collection_remote_call(f->remote, "import",
	                                          json_pack("{s:b}", "keepsNewer", !f->replaces_newer),
	                                          buffer_bytes(&f->batch), why);

	buffer_clear(&f->batch);
	if (response == NULL)
		return f->done > 0 && fault_context(why,
		                                    "the import stopped after %zu of %zu items, and can be repeated "
		                                    "without making duplicates",
		                                    f->done, f->total);
	count_import_results(f, json_object_get(response, "results"));
	f->max_call_bytes = json_object_get(response, "maxBytes") != NULL ? json_get_number(response, "maxBytes")
	                                                                  : UINT64_MAX;
	json_decref(response);
	return true;
}

static void print_import_report(const struct file_import *f)
{
	static const struct table_column columns[] = {
		{ .key = "uid" }, { .key = "title" }, { .key = "reason" }, { 0 }
	};
	struct printer *out = f->remote->args->out;
	size_t listed = 0;

	printer_list(out, "refusals", columns);
	for (size_t i = 0; i < f->count && listed < MAX_LISTED_REFUSALS; i++) {
		const struct file_item *item = &f->items[i];

		if (item->refusal == NULL)
			continue;
		listed++;
		PRINTER_ROW(out, cell_text(item->uid), cell_text(item->title), cell_str(item->refusal));
		if (item->title.n + item->uid.n == 0)
			printer_text(out, "refused: %s\n", item->refusal);
		else
			printer_text(out, "refused: \"%.*s\" (UID %.*s): %s\n", BYTES_FMT(item->title),
			             BYTES_FMT(item->uid), item->refusal);
	}
	if (f->outdated > 0)
		printer_text(out, "%" PRIu64 " skipped, because the file or the %s has a newer version\n", f->outdated,
		             f->remote->noun);
	printer_field(out, "added", cell_number(f->added));
	printer_field(out, "replaced", cell_number(f->replaced));
	printer_field(out, "unchanged", cell_number(f->unchanged));
	printer_field(out, "outdated", cell_number(f->outdated));
	printer_field(out, "refused", cell_number(f->refused));
	printer_text(out, "%" PRIu64 " added, %" PRIu64 " replaced, %" PRIu64 " unchanged, %" PRIu64 " refused\n",
	             f->added, f->replaced, f->unchanged, f->refused);
}

static bool add_file_item(void *arg, const struct vfile_item *source, struct bytes resource)
{
	struct file_import *f = arg;
	const size_t size = sizeof(uint32_t) + resource.n;
	struct file_item item = { 0 };

	label_file_item(f, &item, source, resource);
	f->outdated += source->outdated;
	if (source->problem != NULL)
		item.refusal = arena_str(&f->arena, bytes_of(source->problem));
	else if (resource.n > DAV_MAX_RESOURCE_BYTES)
		item.refusal = arena_printf(&f->arena, "it is larger than %u MiB", DAV_MAX_RESOURCE_BYTES >> 20);
	else if (size > f->max_call_bytes)
		item.refusal = arena_printf(&f->arena,
		                            "it does not fit into the server's maxmessagesize of %" PRIu64 " bytes",
		                            f->max_call_bytes);
	if (f->count - f->done == DAV_MAX_IMPORT_BATCH ||
	    (f->batch.n > 0 && (f->batch.n + size > IMPORT_BATCH_BYTES || f->batch.n + size > f->max_call_bytes)))
		f->has_failed = !send_import_batch(f, f->why);
	if (item.refusal == NULL)
		buffer_add_bytes32(&f->batch, resource);
	f->items = arena_grow(&f->arena, f->items, f->count, &f->capacity, sizeof(*f->items));
	f->items[f->count++] = item;
	return !f->has_failed;
}

/* The first batch is empty, and only asks for the server's limit. */
static bool send_import_file(struct file_import *f, struct bytes file, struct fault *why)
{
	bool ok;

	f->why = why;
	ok = check_import_file(f, file, why) && send_import_batch(f, why) &&
	     (f->remote->is_calendar ? ical_split : vcard_split)(file, add_file_item, f, why) && !f->has_failed &&
	     send_import_batch(f, why);
	buffer_fini(&f->batch);
	return ok;
}

static bool check_none_refused(const struct file_import *f, struct fault *why)
{
	return f->refused == 0 ||
	       fault_set(why, FAULT_CLIENT, "%" PRIu64 " of %zu items were not imported", f->refused, f->count);
}

bool collection_import_text(struct collection_remote *r, struct bytes file, struct fault *why)
{
	struct file_import f = { .remote = r, .replaces_newer = true };
	const bool ok = send_import_file(&f, file, why) && check_none_refused(&f, why);

	arena_fini(&f.arena);
	return ok;
}

bool collection_action_import(struct collection_remote *r, struct fault *why)
{
	struct file_import f = { .remote = r, .replaces_newer = args_has(r->args, "--replace-newer") };
	const char *path = strcmp(r->args->operands[2], "-") == 0 ? "/dev/stdin" : r->args->operands[2];
	struct buffer file = { 0 };
	bool ok = file_read_all(path, DAV_MAX_IMPORT_BYTES, &file, NULL, why) &&
	          send_import_file(&f, buffer_bytes(&file), why);

	buffer_fini(&file);
	if (ok)
		print_import_report(&f);
	ok = ok && check_none_refused(&f, why);
	arena_fini(&f.arena);
	return ok;
}

bool collection_action_export(struct collection_remote *r, struct fault *why)
{
	json_t *response = collection_remote_call(r, "export", NULL, BYTES_NONE, why);

	if (response == NULL)
		return false;
	json_decref(response);
	return ((r->call.reply.n == 0 || fwrite(r->call.reply.p, r->call.reply.n, 1, stdout) == 1) &&
	        fflush(stdout) == 0) ||
	       fault_errno(why, FAULT_OPERATOR, errno, "cannot write the file");
}

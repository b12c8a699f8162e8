/* undelete.c - requests as files: whoever may write to the partition may ask. */
#include "undelete.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "cursor.h"
#include "entry_event.h"
#include "file.h"
#include "index.h"
#include "kept_resources.h"
#include "store_view.h"

#define MAGIC "roost-undelete 1\n"
#define REQUEST_MAX (64u << 10)

bool undelete_parse_uids(struct bytes text, struct arena *a, struct intent_undelete *in)
{
	struct uid_range *ranges = arena_array(a, UNDELETE_RANGES, sizeof(*ranges));
	size_t count = 0;

	while (text.n > 0) {
		size_t comma = bytes_find(text, ',');
		struct bytes one = bytes_sub(text, 0, comma);
		size_t colon = bytes_find(one, ':');
		uint64_t first, last;

		if (count == UNDELETE_RANGES || !bytes_to_u64(bytes_sub(one, 0, colon), UINT32_MAX, &first) ||
		    first == 0)
			return false;
		last = first;
		if (colon < one.n && (!bytes_to_u64(bytes_from(one, colon + 1), UINT32_MAX, &last) || last < first))
			return false;
		ranges[count++] = (struct uid_range){ (uint32_t)first, (uint32_t)last };
		if (comma + 1 == text.n)
			return false;
		text = bytes_from(text, comma + 1);
	}
	in->uids = ranges;
	in->uid_count = count;
	return true;
}

bool undelete_ask(const char *dir, const struct intent_undelete *in, char **name_r, struct fault *why)
{
	char *folder = must_printf("%s/undelete", dir), *path;
	struct buffer b = { 0 };
	bool ok = file_make_dirs(folder, 0700, why);

	*name_r = must_printf("%ld-%llu", (long)getpid(), (unsigned long long)clock_wall_us());
	path = must_printf("%s/%s.request", folder, *name_r);
	buffer_add_str(&b, MAGIC);
	buffer_addf(&b, "%lld\n", (long long)in->since);
	for (size_t i = 0; i < in->uid_count; i++)
		buffer_addf(&b, "%s%u:%u", i > 0 ? "," : "", in->uids[i].first, in->uids[i].last);
	buffer_add_str(&b, "\n");
	buffer_add(&b, in->name);
	ok = ok && file_replace(path, buffer_bytes(&b), 0600, why);
	buffer_fini(&b);
	free(path);
	free(folder);
	return ok;
}

bool undelete_answered(const char *dir, const char *name, struct buffer *text)
{
	char *path = must_printf("%s/undelete/%s.answer", dir, name);
	bool is = file_read_all(path, REQUEST_MAX, text, NULL, NULL);

	if (is)
		(void)unlink(path);
	free(path);
	return is;
}

bool undelete_give_up(const char *dir, const char *name)
{
	char *path = must_printf("%s/undelete/%s.request", dir, name);
	bool ok = unlink(path) == 0;

	free(path);
	return ok;
}

static bool next_line(struct bytes *text, struct bytes *line_r)
{
	size_t end = bytes_find(*text, '\n');

	if (end == text->n)
		return false;
	*line_r = bytes_sub(*text, 0, end);
	*text = bytes_from(*text, end + 1);
	return true;
}

static bool parse_request(struct bytes text, struct undelete_request *r)
{
	struct bytes since, uids;
	uint64_t time;

	if (!bytes_starts(text, BYTES_LIT(MAGIC)))
		return false;
	text = bytes_from(text, sizeof(MAGIC) - 1);
	if (!next_line(&text, &since) || !bytes_to_u64(since, INT64_MAX, &time) || !next_line(&text, &uids) ||
	    text.n == 0 || text.n > MAILBOX_NAME_MAX || !undelete_parse_uids(uids, &r->a, &r->intent))
		return false;
	r->intent.since = (int64_t)time;
	r->intent.name = arena_copy(&r->a, text);
	return true;
}

bool undelete_take(const char *dir, struct undelete_request *r_r)
{
	char *folder = must_printf("%s/undelete", dir);
	DIR *d = opendir(folder);
	struct dirent *e;
	bool is = false;

	while (d != NULL && !is && (e = readdir(d)) != NULL) {
		struct bytes name = bytes_of(e->d_name);
		struct buffer text = { 0 };
		char *path;

		if (!bytes_ends(name, BYTES_LIT(".request")))
			continue;
		path = must_printf("%s/%s", folder, e->d_name);
		*r_r = (struct undelete_request){ 0 };
		is = file_read_all(path, REQUEST_MAX, &text, NULL, NULL) && parse_request(buffer_bytes(&text), r_r);
		(void)unlink(path);
		if (is)
			r_r->name = bytes_to_str(bytes_sub(name, 0, name.n - 8));
		else
			arena_fini(&r_r->a);
		buffer_fini(&text);
		free(path);
	}
	if (d != NULL)
		(void)closedir(d);
	free(folder);
	return is;
}

void undelete_fini(struct undelete_request *r)
{
	free(r->name);
	arena_fini(&r->a);
	*r = (struct undelete_request){ 0 };
}

bool undelete_answer(const char *dir, const char *name, const char *text, struct fault *why)
{
	char *path = must_printf("%s/undelete/%s.answer", dir, name);
	bool ok = file_replace(path, bytes_of(text), 0600, why);

	free(path);
	return ok;
}

enum store_result undelete_list_view(struct store_view *v, struct bytes name, uint32_t first, size_t max,
                                     undelete_list_fn *fn, void *arg)
{
	struct kv_txn *t = store_view_txn(v);
	struct kept_resources resources;
	struct index_scan scan;
	struct message m;
	mailbox_id_t id = 0;
	int64_t time;

	if (index_name(t, name, &id) != KV_OK)
		return kv_has_failed(t) ? STORE_FAILED : STORE_NO_MAILBOX;
	kept_resources_begin(t, id, &resources);
	index_scan_kept(t, id, first, &scan);
	while (max > 0 && index_next_kept(&scan, &m, &time) && !scan.is_damaged) {
		if (time != KEPT_FOR_EVENTS && kept_resources_offer(&resources, &m)) {
			m.mailbox = id;
			fn(arg, &m, time);
			max--;
		}
	}
	index_scan_close(&scan);
	kept_resources_end(&resources);
	return kv_has_failed(t) ? STORE_FAILED : STORE_OK;
}

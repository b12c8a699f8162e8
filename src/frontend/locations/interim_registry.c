/* interim_registry.c - the interim copy stands in for the copy of the registry. */
#include "account.h"
#include "drained.h"
#include "interim_private.h"
#include "key_ranges.h"
#include "registry_position.h"

static bool get_line(struct kv_txn *t, struct bytes key, struct registry_line *line_r)
{
	struct bytes text;

	return kv_get(t, T_REGISTRY, key, &text) == KV_OK && registry_batch_next(&text, line_r);
}

/* A change may be pushed after an answer that has a later version already. */
void interim_put_registry(struct kv_txn *t, struct bytes batch)
{
	struct registry_line line, stored;
	struct buffer text = { 0 };

	while (!kv_has_failed(t) && registry_batch_next(&batch, &line) && registry_key_is_valid(line.key)) {
		if (get_line(t, line.key, &stored) && stored.version >= line.version)
			continue;
		registry_position_fetched(line.version);
		buffer_clear(&text);
		registry_batch_add(&text, &line);
		(void)kv_put(t, T_REGISTRY, line.key, buffer_bytes(&text));
	}
	buffer_fini(&text);
}

static bool require_prefix(struct interim *i, struct kv_txn *t, struct bytes prefix)
{
	struct buffer end = { 0 };
	bool is_known;

	key_range_end(prefix, &end);
	is_known = interim_require(i, t, KNOWN_REGISTRY, prefix, buffer_bytes(&end));
	buffer_fini(&end);
	return is_known;
}

bool interim_require_site(struct interim *i, struct kv_txn *t)
{
	const bool has_servers = require_prefix(i, t, BYTES_LIT(SERVER_RECORDS));

	return require_prefix(i, t, BYTES_LIT(SITE_RECORDS)) && has_servers;
}

static bool is_available(void *arg)
{
	return interim_is_active(arg) && loop_current() != NULL;
}

static void report_request(void *arg)
{
	struct interim *i = arg;

	atomic_store(&i->is_requested, false);
	i->wanted(i->arg);
}

static bool request_interim(void *arg)
{
	struct interim *i = arg;

	if (loop_current() == NULL)
		return false;
	if (!atomic_exchange(&i->is_requested, true))
		loop_post(i->home, report_request, i);
	return true;
}

static bool get_record(void *arg, struct bytes key, struct buffer *line_r)
{
	struct kv_txn *t = interim_read(arg);
	struct bytes text, gap;
	bool is_known = true;

	if (t == NULL)
		return false;
	if (kv_get(t, T_REGISTRY, key, &text) == KV_OK)
		buffer_add(line_r, text);
	else
		is_known = !key_ranges_find_gap(t, KNOWN_REGISTRY, key, BYTES_NONE, &gap) || !bytes_equal(gap, key);
	kv_end(&t);
	if (!is_known)
		interim_ask_record(arg, key);
	return is_known;
}

static bool scan_records(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg)
{
	const struct bytes from = bytes_compare(after, prefix) > 0 ? after : prefix;
	struct kv_txn *t = interim_read(arg);
	struct buffer end = { 0 };
	struct bytes key, text, gap;
	struct registry_line line;
	struct kv_cursor *c;
	bool has_gap, wants_more = true;

	if (t == NULL)
		return false;
	key_range_end(prefix, &end);
	has_gap = key_ranges_find_gap(t, KNOWN_REGISTRY, from, buffer_bytes(&end), &gap);
	c = kv_seek(t, T_REGISTRY, from, &key, &text);
	for (bool has = c != NULL;
	     has && wants_more && bytes_starts(key, prefix) && (!has_gap || bytes_compare(key, gap) < 0);
	     has = kv_next(c, &key, &text))
		wants_more = bytes_equal(key, after) || !registry_batch_next(&text, &line) || fn(fn_arg, &line);
	kv_cursor_end(&c);
	if (has_gap && wants_more)
		interim_ask(arg, KNOWN_REGISTRY, gap, buffer_bytes(&end), INTERIM_MANY);
	kv_end(&t);
	buffer_fini(&end);
	return !has_gap || !wants_more;
}

struct registry_stand_in interim_stand_in(struct interim *i)
{
	return (struct registry_stand_in){ is_available, request_interim, get_record, scan_records, i };
}

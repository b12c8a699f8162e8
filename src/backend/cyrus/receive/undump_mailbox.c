/* undump_mailbox.c - a dump is given to receive_mailbox() as if its records came from the connection. */
#include "undump.h"

struct dump_replay {
	struct dump *dump;
	struct seqset seen; /* by the owner, where the index does not say that */
	size_t next;
	struct arena arena; /* of one record */
};

static void put_dump_number(struct arena *a, struct csync_value *to, const char *key, uint64_t n)
{
	dump_put(a, to, key, CSYNC_TEXT)->text = bytes_of(arena_printf(a, "%llu", (unsigned long long)n));
}

static void put_dump_flags(struct dump_replay *p, const struct cyrus_record *m, struct csync_value *list)
{
	static const char *const names[32] = { "\\Answered", "\\Flagged", "\\Deleted",
		                               "\\Draft",    "\\Seen",    [31] = "\\Expunged" };
	const uint32_t flags = m->flags | (seqset_has(&p->seen, m->uid) ? CYRUS_FLAG_SEEN : 0);

	for (size_t i = 0; i < 32; i++) {
		if ((flags >> i & 1) != 0 && names[i] != NULL)
			dump_put_text(&p->arena, list, NULL, bytes_of(names[i]));
	}
	/* Cyrus does not show a bit without a name either. */
	for (size_t i = CYRUS_KEYWORDS; i-- > 0;) {
		if ((m->keywords[i / 32] >> i % 32 & 1) != 0 && p->dump->header.keywords[i].n > 0)
			dump_put_text(&p->arena, list, NULL, p->dump->header.keywords[i]);
	}
}

static const struct csync_value *dump_record(struct dump_replay *p, const struct cyrus_record *m, struct bytes guid)
{
	struct arena *a = &p->arena;
	struct csync_value *map = dump_put(a, NULL, NULL, CSYNC_MAP);
	struct csync_value *fields = dump_put(a, map, "ANNOTATIONS", CSYNC_LIST);
	struct csync_value *saved = dump_put(a, fields, NULL, CSYNC_MAP),
			   *thread = dump_put(a, fields, NULL, CSYNC_MAP);

	put_dump_number(a, map, "UID", m->uid);
	put_dump_number(a, map, "MODSEQ", m->modseq);
	put_dump_number(a, map, "LAST_UPDATED", m->changed);
	put_dump_number(a, map, "INTERNALDATE", m->internaldate);
	put_dump_number(a, map, "SIZE", m->size);
	dump_put_text(a, map, "GUID", guid);
	put_dump_flags(p, m, dump_put(a, map, "FLAGS", CSYNC_LIST));
	dump_put_text(a, saved, "ENTRY", BYTES_LIT("/vendor/cmu/cyrus-imapd/savedate"));
	put_dump_number(a, saved, "VALUE", m->savedate);
	dump_put_text(a, thread, "ENTRY", BYTES_LIT("/vendor/cmu/cyrus-imapd/thrid"));
	dump_put_text(a, thread, "VALUE", bytes_of(arena_printf(a, "%016llx", (unsigned long long)m->thread)));
	return map;
}

enum csync_event dump_replay_next(struct receiver *r)
{
	struct dump_replay *p = r->replay;
	uint8_t sha1[GUID_SIZE];

	arena_fini(&p->arena);
	if (p->next == p->dump->index.count)
		return CSYNC_LINE;
	const struct cyrus_record *m = &p->dump->index.records[p->next++];
	const struct bytes guid = bytes_of(map_take(&p->dump->files, bytes_of(arena_printf(&p->arena, "%u.", m->uid))));
	const bool is_intact = bytes_read_hex(guid, sha1, GUID_SIZE) &&
	                       (m->sha1.n == 0 || bytes_equal(m->sha1, bytes_make(sha1, GUID_SIZE)));

	if (!is_intact && (m->flags & CYRUS_FLAG_EXPUNGED) == 0) {
		(void)dump_refuse(r, p->dump,
		                  arena_printf(&p->arena, "UID %u %s", m->uid,
		                               guid.n == 0 ? "was not sent: its file is lost or archived"
		                                           : "has another SHA-1; run reconstruct -G at the source"));
		return CSYNC_BAD;
	}
	r->reader.record = dump_record(p, m, guid);
	return CSYNC_RECORD;
}

static const struct csync_value *dump_head(struct receiver *r, struct dump *d)
{
	const struct cyrus_index *x = &d->index;
	struct arena *a = &d->arena;
	struct csync_value *map = dump_put(a, NULL, NULL, CSYNC_MAP);
	const char *options = arena_printf(a, "%s%s", (x->options & CYRUS_OPTION_NEW_UIDL) != 0 ? "P" : "",
	                                   (x->options & CYRUS_OPTION_SHARED_SEEN) != 0 ? "S" : "");

	dump_put_text(a, map, "MBOXNAME", name_for_cyrus(r, d->name));
	dump_put_text(a, map, "MBOXTYPE", mailbox_type_for_cyrus(d->type));
	dump_put_text(a, map, "UNIQUEID", d->header.unique_id);
	dump_put_text(a, map, "PARTITION", d->partition);
	dump_put_text(a, map, "ACL", d->header.acl);
	dump_put_text(a, map, "OPTIONS", bytes_of(options));
	put_dump_number(a, map, "UIDVALIDITY", x->uidvalidity);
	put_dump_number(a, map, "LAST_UID", x->last_uid);
	put_dump_number(a, map, "HIGHESTMODSEQ", x->highestmodseq);
	put_dump_number(a, map, "POP3_SHOW_AFTER", x->pop3_show_after);
	dump_put(a, map, "ANNOTATIONS", CSYNC_LIST)->first = d->annotations->first;
	return map;
}

static bool find_dump_seen(struct receiver *r, struct dump *d, const struct cyrus_db *seen, struct seqset *set)
{
	const bool has_own = names_is_user_root(name_root(d->name)) ||
	                     (d->index.options & CYRUS_OPTION_SHARED_SEEN) != 0;

	if (d->index.version >= CYRUS_HAS_SEEN || d->index.count == 0 || !has_own)
		return true;
	if (seen == NULL)
		return dump_refuse(r, d, "this version of the index has no \\Seen; move the user, or use sync_client");
	for (size_t i = 0; i < seen->count; i++) {
		struct cursor in = cursor_of(seen->at[i].value);
		struct fault why;

		if (!bytes_equal(seen->at[i].key, d->header.unique_id) || cursor_at_end(&in))
			continue;
		if (!seqset_parse(&in, &d->arena, cursor_left(&in), set, &why) || !cursor_at_end(&in))
			return dump_refuse(r, d, "the seen file has no set of UIDs for it");
		seqset_resolve(set, IMPORT_UID_MAX);
	}
	return true;
}

/* Only an older state of the same mailbox goes: another one may be all that is left of an earlier XFER. */
static bool clear_for_dump(struct receiver *r, struct dump *d)
{
	struct copy c;

	if (!copy_find(r, d->name, &c))
		return false;
	if (c.is_live ||
	    (c.head != NULL && (!bytes_equal(c.object_id, d->header.unique_id) || c.last_uid > d->index.last_uid)))
		return receiver_refuse(r, NO_CONFLICT, "%.*s is here with other mail; see roost standby",
		                       BYTES_FMT(d->name));
	d->is_written = true;
	if ((c.id != 0 && !receive_purge(r, &c)) || !receive_find_id(r, d->header.unique_id, &c))
		return false;
	/* It was renamed since an earlier push. */
	return c.id == 0 || c.is_live || !bytes_equal(name_root(c.name), name_root(d->name)) || receive_discard(r, &c);
}

static void warn_of_dump(struct receiver *r, const struct dump *d)
{
	size_t strays = 0;

	MAP_EACH (entry, &d->files)
		strays += bytes_ends(entry.key, BYTES_LIT("."));
	if (strays > 0)
		(void)receiver_warn(d->name,
		                    arena_printf(&r->arena, "%zu files without a record are left out", strays));
	if (d->index.version < CYRUS_HAS_EXPUNGES)
		(void)receiver_warn(d->name, d->index.highestmodseq > 0
		                                     ? "the index came without expunged UIDs"
		                                     : "the index came without modseqs and expunged UIDs");
	if (map_get(&d->files, BYTES_LIT("MBOXKEY")) != NULL)
		(void)receiver_warn(d->name, "the keys of URLAUTH are not kept");
}

bool dump_store_acl(struct receiver *r, const struct dump *d)
{
	struct intent_import in = { .highestmodseq = 1 };
	struct buffer acl = { 0 };
	struct copy c;

	if (d->is_waiting || d->type == MAILBOX_SIEVE)
		return true;
	if (!copy_find(r, d->name, &c))
		return false;
	if (!d->is_written || c.is_live || c.head == NULL)
		return dump_refuse(r, d, "its dump has not been stored");
	acl_write_typed(&acl, d->type, receiver_acl(r, buffer_bytes(&d->acl)));
	in.acl = receiver_keep(r, &acl);
	in.object_id = c.object_id;
	in.uidvalidity = c.uidvalidity;
	in.after = in.last_uid = c.last_uid;
	return receiver_import(r, &c, &in, NULL);
}

bool dump_store(struct receiver *r, struct dump *d, const struct cyrus_db *seen)
{
	struct dump_replay p = { .dump = d };
	bool ok;

	d->is_waiting = false;
	if (!find_dump_seen(r, d, seen, &p.seen) || !clear_for_dump(r, d))
		return false;
	r->replay = &p;
	ok = receiver_read(r) != CSYNC_BAD && receive_mailbox(r, dump_head(r, d));
	r->replay = NULL;
	r->reader.record = NULL;
	r->event = CSYNC_LINE;
	arena_fini(&p.arena);
	if (ok)
		warn_of_dump(r, d);
	/* The rights in cyrus.header are a backup, which may be old. */
	return ok && dump_store_acl(r, d) && (d->quota == NULL || receive_quota(r, d->quota));
}

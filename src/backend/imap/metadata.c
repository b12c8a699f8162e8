/* metadata.c - the rows are collected by name, which is little; the values are read as the client takes them. */
#include "metadata.h"

#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "imap_writer.h"
#include "list_pattern.h"
#include "map.h"
#include "metadata_cyrus.h"
#include "order.h"
#include "server_entries.h"

#define RESPONSE_BYTES (16u << 10)

struct stored_names {
	struct bytes *at; /* sorted; in ARENA */
	size_t count, cap;
	struct arena *arena;
};

struct collecting {
	struct map stored; /* struct stored_names by user */
	struct map tops;   /* entries that were searched with a depth */
	struct session *s;
	struct store_view *v;
	struct arena *a;
	struct bytes internal;
	const struct metadata_args *args;
	struct metadata_rows *rows;
	struct map seen; /* names */
};

static void add_row(struct collecting *c, struct bytes user, struct bytes name, bool is_named)
{
	struct metadata_rows *r = c->rows;

	if (map_get(&c->seen, name) != NULL)
		return;
	(void)map_put(&c->seen, name, c);
	if (r->count == r->cap) {
		size_t cap = r->cap == 0 ? 8 : r->cap * 2;
		struct metadata_row *more = arena_array(c->a, cap, sizeof(*more));

		if (r->count > 0)
			memcpy(more, r->at, r->count * sizeof(*more));
		r->at = more;
		r->cap = cap;
	}
	r->at[r->count++] = (struct metadata_row){ { .user = user, .name = arena_copy(c->a, name) }, is_named };
}

/* Whether NAME is TOP, or below it as far as DEPTH. */
static bool is_wanted(struct bytes name, struct bytes top, enum metadata_depth depth)
{
	if (!bytes_starts(name, top))
		return false;
	if (name.n == top.n)
		return true;
	return name.p[top.n] == '/' &&
	       (depth == METADATA_DEPTH_INFINITY || bytes_find(bytes_from(name, top.n + 1), '/') == name.n - top.n - 1);
}

static void add_stored_name(void *arg, struct bytes name, uint64_t hash)
{
	struct stored_names *names = arg;

	(void)hash;
	names->at = arena_grow(names->arena, names->at, names->count, &names->cap, sizeof(*names->at));
	names->at[names->count++] = arena_copy(names->arena, name);
}

/* The names of USER's entries are read once, however many entries the command asks for. */
static const struct stored_names *stored_names_of(struct collecting *c, struct bytes user)
{
	struct stored_names *names = map_get(&c->stored, user);
	struct view_attributes it;
	struct attribute of;

	if (names != NULL)
		return names;
	names = arena_zalloc(c->a, sizeof(*names));
	(void)map_put(&c->stored, user, names);
	names->arena = c->a;
	if (c->rows->site != NULL) {
		server_entries_each(c->rows->site, user.n > 0, add_stored_name, names);
	} else {
		for (store_view_attributes(c->v, c->rows->mailbox, 0, user, &it); view_attributes_next(&it, &of);)
			add_stored_name(names, of.name, 0);
		view_attributes_end(&it);
	}
	order_sort(names->at, names->count, sizeof(*names->at), order_bytes);
	return names;
}

static void add_those_of(struct collecting *c, struct bytes user, struct bytes top)
{
	const struct stored_names *names = stored_names_of(c, user);
	size_t low = 0, high = names->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (bytes_compare(names->at[middle], top) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	for (; low < names->count && bytes_starts(names->at[low], top); low++) {
		if (is_wanted(names->at[low], top, c->args->depth))
			add_row(c, user, names->at[low], false);
	}
}

static void add_below(struct collecting *c, struct bytes top)
{
	struct bytes use = BYTES_LIT(METADATA_SPECIAL_USE), admin = BYTES_LIT(METADATA_ADMIN);
	struct bytes user = mail_metadata_is_private(top) ? bytes_of(c->s->identity.user) : BYTES_NONE;
	struct bytes owner = mail_metadata_user(&c->s->user, c->internal, use, c->a);

	add_those_of(c, user, top);
	if (mail_metadata_is_private(top) && !bytes_equal(owner, user) && is_wanted(use, top, c->args->depth))
		add_those_of(c, owner, use);
	if (c->rows->mailbox == 0 && config_string(c->s->backend->cfg, "metadata_admin") != NULL &&
	    is_wanted(admin, top, c->args->depth))
		add_row(c, BYTES_NONE, admin, false);
}

static void add_if_matching(struct collecting *c, struct bytes user, struct bytes name)
{
	struct list_matches m;

	list_match_all(BYTES_NONE, c->args->wildcards, c->args->wildcard_count, name, '/', &m);
	if (list_matches_has(&m, name.n))
		add_row(c, user, name, false);
}

static void add_matching_of(struct collecting *c, struct bytes user)
{
	const struct stored_names *names = stored_names_of(c, user);

	for (size_t i = 0; i < names->count; i++) {
		if (bytes_starts(names->at[i], bytes_of(user.n > 0 ? "/private/" : "/shared/")))
			add_if_matching(c, user, names->at[i]);
	}
}

/* Wildcards find computed entries, too. DEPTH does not: programs that copy all entries use it, and could not set them.
 */
static void add_matching(struct collecting *c)
{
	const struct bytes use = BYTES_LIT(METADATA_SPECIAL_USE);

	add_if_matching(c, mail_metadata_user(&c->s->user, c->internal, use, c->a), use);
	add_matching_of(c, bytes_of(c->s->identity.user));
	for (size_t i = 0; metadata_cyrus_name(i) != NULL; i++)
		add_if_matching(c, BYTES_NONE, bytes_of(metadata_cyrus_name(i)));
	add_matching_of(c, BYTES_NONE);
	if (c->rows->mailbox == 0)
		add_if_matching(c, BYTES_NONE, BYTES_LIT(METADATA_ADMIN));
}

/* The name of an entry in GETANNOTATION. */
static struct bytes without_scope(struct bytes name)
{
	return bytes_from(name, strlen(mail_metadata_is_private(name) ? "/private" : "/shared"));
}

/* The private and the shared value of an annotation become neighbours, in this order. */
static int compare_annotations(const void *a, const void *b)
{
	const struct bytes x = ((const struct metadata_row *)a)->of.name, y = ((const struct metadata_row *)b)->of.name;
	const int order = bytes_compare(without_scope(x), without_scope(y));

	return order != 0 ? order : bytes_compare(x, y);
}

void metadata_collect(struct session *s, struct store_view *v, struct arena *a, mailbox_id_t mailbox,
                      struct bytes internal, struct bytes external, const struct metadata_args *args,
                      struct metadata_rows *rows_r)
{
	struct collecting c = { .s = s, .v = v, .a = a, .internal = internal, .args = args, .rows = rows_r };

	*rows_r = (struct metadata_rows){ .mailbox = mailbox,
		                          .external = arena_copy(a, external),
		                          .is_one_by_one = args->wildcard_count > 0,
		                          .attributes = args->attributes,
		                          .has_maxsize = args->has_maxsize,
		                          .maxsize = args->maxsize };
	if (mailbox == 0)
		rows_r->site = server_entries_open(s->backend->cfg, s->user.names.user, a);
	for (size_t i = 0; i < args->count; i++) {
		struct bytes name = args->entries[i].name;

		if (args->depth == METADATA_DEPTH_0)
			add_row(&c, mail_metadata_user(&s->user, internal, name, a), name, true);
		else if (map_put(&c.tops, name, &c) == NULL)
			add_below(&c, name);
	}
	if (args->wildcard_count > 0)
		add_matching(&c);
	if (args->attributes != 0 && rows_r->count > 0)
		qsort(rows_r->at, rows_r->count, sizeof(*rows_r->at), compare_annotations);
	map_fini(&c.stored);
	map_fini(&c.tops);
	map_fini(&c.seen);
}

/* Append the attributes of ROW that were asked for, each with a space before it. */
static void write_attributes(struct session *s, struct store_view *v, const struct metadata_rows *rows,
                             const struct metadata_row *row, struct buffer *to)
{
	const bool is_own = mail_metadata_is_private(row->of.name);
	const char *scope = is_own ? "priv" : "shared";
	struct buffer room = { 0 };
	const struct bytes value = mail_metadata_value(&s->user, v, rows->mailbox, rows->site, &row->of, &room);

	if (value.p != NULL || row->is_named) {
		if ((rows->attributes & (is_own ? ANNOTATION_VALUE_PRIV : ANNOTATION_VALUE_SHARED)) != 0) {
			buffer_addf(to, " \"value.%s\" ", scope);
			imap_write_nstring8(to, value);
		}
		if ((rows->attributes & (is_own ? ANNOTATION_SIZE_PRIV : ANNOTATION_SIZE_SHARED)) != 0)
			buffer_addf(to, " \"size.%s\" \"%zu\"", scope, value.n);
	}
	buffer_fini(&room);
}

/* Append the ANNOTATION response of the next entry. Everything is quoted, because old tools parse it with regular
 * expressions. */
static void write_annotation(struct session *s, struct store_view *v, struct metadata_rows *rows, struct buffer *to)
{
	const struct bytes entry = without_scope(rows->at[rows->next].of.name);
	struct buffer attributes = { 0 };

	while (rows->next < rows->count && bytes_equal(without_scope(rows->at[rows->next].of.name), entry))
		write_attributes(s, v, rows, &rows->at[rows->next++], &attributes);
	if (attributes.n > 0) {
		buffer_add_str(to, "* ANNOTATION ");
		imap_write_string(to, rows->external, false);
		buffer_add_u8(to, ' ');
		imap_write_string(to, entry, false);
		buffer_add_str(to, " (");
		buffer_add(to, bytes_from(buffer_bytes(&attributes), 1));
		buffer_add_str(to, ")\r\n");
	}
	buffer_fini(&attributes);
}

bool metadata_write(struct session *s, struct store_view *v, struct metadata_rows *rows, struct buffer *to)
{
	struct buffer room = { 0 };
	size_t start = to->n;
	const char *before = " (";

	if (rows->attributes != 0 && rows->next < rows->count) {
		write_annotation(s, v, rows, to);
		return rows->next == rows->count;
	}
	while (rows->next < rows->count && to->n - start < (rows->is_one_by_one ? 1 : RESPONSE_BYTES)) {
		const struct metadata_row *row = &rows->at[rows->next++];
		struct bytes value = mail_metadata_value(&s->user, v, rows->mailbox, rows->site, &row->of, &room);

		if (rows->has_maxsize && value.n > rows->maxsize) {
			rows->longest = value.n > rows->longest ? value.n : rows->longest;
			continue;
		}
		if (value.p == NULL && !row->is_named)
			continue;
		if (before[1] == '(') {
			buffer_add_str(to, "* METADATA ");
			imap_write_mailbox(to, rows->external, s->user.names.is_utf8);
		}
		buffer_add_str(to, before);
		imap_write_astring(to, row->of.name, false);
		buffer_add_u8(to, ' ');
		imap_write_nstring8(to, value);
		before = " ";
	}
	if (before[1] != '(')
		buffer_add_str(to, ")\r\n");
	buffer_fini(&room);
	return rows->next == rows->count;
}

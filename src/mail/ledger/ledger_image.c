/* ledger_image.c - an *image* is the content of a ledger as pages, from which a call reads only what it needs.
 *
 * Emails, copies, threads and the tree are pages in memory too. The rest is written as strings: the *outline*, which
 * every call needs, and the items of each tracked type. The *root* has the sizes of the tables, and copies of the pages
 * that opening the inbox needs, so that a cold disk supplies those in one read. */
#include <stdlib.h>
#include <string.h>

#include "cursor.h"
#include "ledger_private.h"

#define IMAGE_VERSION 1 /* an image of another version is derived again, so raise it with any change of the layout */
#define MAX_IMAGE_TABLES 1024
#define MAX_TABLE_PAGES (1u << 24)
#define MAX_ROOT_PAGES 48
#define ROOT_EMAILS 200
#define ROOT_ITEM_PAGES 4 /* of each type */

/* Rows are stored as they are in memory. These bytes differ on a machine that would misread them. */
static const uint16_t image_layout[] = { IMAGE_VERSION, sizeof(struct ledger_email), sizeof(struct ledger_copy),
	                                 sizeof(struct ledger_thread), offsetof(struct ledger_email, received) };

/* Each string is described once, by a function that either writes or reads it. */
struct image_codec {
	struct buffer *to; /* NULL: it reads */
	struct cursor from;
	bool has_failed;
};

static void code_image_bytes(struct image_codec *x, void *field, size_t size)
{
	struct bytes b;

	if (x->to != NULL)
		buffer_add(x->to, bytes_make(field, size));
	else if (cursor_bytes(&x->from, size, &b))
		memcpy(field, b.p, size);
	else
		x->has_failed = true;
}
#define CODE_FIELD(x, field) code_image_bytes(x, &(field), sizeof(field))

/* These return what they have written or read. */
static uint32_t code_image_number(struct image_codec *x, size_t given)
{
	uint32_t number = (uint32_t)given;

	CODE_FIELD(x, number);
	return number;
}

static struct bytes code_image_text(struct image_codec *x, struct bytes text)
{
	if (x->to != NULL)
		buffer_add_bytes32(x->to, text);
	else
		x->has_failed |= !cursor_bytes32(&x->from, SIZE_MAX, &text);
	return text;
}

/* *NAME is owned. With INDEX, one that is read is entered there as NUMBER. */
static void code_image_name(struct image_codec *x, char **name, struct hash_index *index, uint32_t number)
{
	const struct bytes text = code_image_text(x, bytes_of(*name != NULL ? *name : ""));

	if (x->to != NULL)
		return;
	*name = bytes_to_str(text);
	if (index != NULL)
		hash_index_put(index, map_hash(text), number);
}

/* Return the array AT of *COUNT elements, to which a zeroed element I is added unless it has that. */
static void *reach_element(void *at, uint32_t *count, uint32_t i, size_t size)
{
	if (i < *count)
		return at;
	at = ledger_grow(at, (*count)++, size);
	memset((uint8_t *)at + i * size, 0, size);
	return at;
}

/* ---- the outline ---- */

static void code_image_pairs(struct image_codec *x, struct ledger_pairs *p)
{
	for (uint32_t i = 0, count = code_image_number(x, p->count); i < count && !x->has_failed; i++) {
		if (i == p->count)
			ledger_add_pair(p, 0, 0);
		CODE_FIELD(x, p->at[i]);
	}
}

static void code_image_sets(struct image_codec *x, struct ledger_content *c)
{
	for (uint32_t i = 1, count = code_image_number(x, c->set_count); i < count && !x->has_failed; i++) {
		const struct bytes text = code_image_text(x, i < c->set_count ? c->sets[i].text : BYTES_LIT(""));

		x->has_failed |= ledger_intern_keywords(c, text) != i;
		if (!x->has_failed)
			CODE_FIELD(x, c->sets[i].logged);
	}
	code_image_pairs(x, &c->logged_sets);
}

static void code_image_folders(struct image_codec *x, struct ledger_content *c)
{
	struct ledger *l = &c->l;

	for (uint32_t i = 1, count = code_image_number(x, l->folder_count); i < count && !x->has_failed; i++) {
		struct ledger_folder *f;

		l->folders = reach_element(l->folders, &l->folder_count, i, sizeof(*f));
		f = &l->folders[i];
		if (code_image_number(x, f->id != NULL) == 0)
			continue;
		code_image_name(x, &f->id, &c->folder_ids, i);
		CODE_FIELD(x, f->uidvalidity);
		CODE_FIELD(x, f->modseq);
		CODE_FIELD(x, f->shares_seen);
		CODE_FIELD(x, f->copies);
		CODE_FIELD(x, f->emails);
		CODE_FIELD(x, f->unread_emails);
		CODE_FIELD(x, f->threads);
		CODE_FIELD(x, f->unread_threads);
	}
}

static void code_image_outline(struct image_codec *x, struct ledger_content *c)
{
	uint32_t *const numbers[] = { &c->l.email_count,  &c->l.copy_count, &c->l.thread_count, &c->l.live_emails,
		                      &c->l.live_threads, &c->free_copies,  &c->number,         &c->last_tag };

	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		CODE_FIELD(x, *numbers[i]);
	CODE_FIELD(x, c->salt);
	for (uint32_t i = 0, count = code_image_number(x, c->type_count); i < count && !x->has_failed; i++) {
		c->types = reach_element(c->types, &c->type_count, i, sizeof(*c->types));
		code_image_name(x, &c->types[i].name, NULL, 0);
		CODE_FIELD(x, c->types[i].state);
		CODE_FIELD(x, c->types[i].floor);
	}
	code_image_folders(x, c);
	code_image_sets(x, c);
	code_image_pairs(x, &c->days);
}

/* ---- items ---- */

static void code_image_items(struct image_codec *x, struct ledger_type *t)
{
	for (uint32_t i = 1, count = code_image_number(x, t->item_count); i < count && !x->has_failed; i++) {
		t->items = reach_element(t->items, &t->item_count, i, sizeof(*t->items));
		code_image_name(x, &t->items[i].id, &t->item_ids, i);
		CODE_FIELD(x, t->items[i].stamp);
		CODE_FIELD(x, t->items[i].major);
		CODE_FIELD(x, t->items[i].hash);
		CODE_FIELD(x, t->items[i].minor_hash);
	}
}

static uint32_t count_item_pages(const struct ledger_content *c, uint32_t type)
{
	return LEDGER_ITEMS + type < c->l.pages.table_count ? c->l.pages.tables[LEDGER_ITEMS + type].count : 0;
}

struct ledger_type *ledger_items(const struct ledger_content *content, uint32_t type)
{
	struct ledger_content *c = ledger_content(&content->l);
	struct ledger_type *t = &c->types[type];
	struct image_codec x = { 0 };
	struct buffer text = { 0 };

	if (t->items != NULL)
		return t;
	t->items = reach_element(NULL, &t->item_count, 0, sizeof(*t->items));
	if (count_item_pages(c, type) == 0)
		return t;
	ledger_get_string(&c->l.pages, LEDGER_ITEMS + type, &text);
	x.from = cursor_of(buffer_bytes(&text));
	code_image_items(&x, t);
	c->l.pages.is_lost |= x.has_failed;
	buffer_fini(&text);
	return t;
}

/* ---- the root ---- */

static void code_image_tables(struct image_codec *x, struct ledger_pages *p)
{
	const struct bytes layout = bytes_make(image_layout, sizeof(image_layout));
	const bool is_readable = bytes_equal(code_image_text(x, layout), layout);
	const uint32_t count = code_image_number(x, p->table_count);

	x->has_failed |= !is_readable || count <= LEDGER_OUTLINE || count > MAX_IMAGE_TABLES;
	for (uint32_t i = 0; i < count && !x->has_failed; i++) {
		struct ledger_table *t = ledger_table(p, i);

		CODE_FIELD(x, t->count);
		x->has_failed |= t->count > MAX_TABLE_PAGES;
	}
}

bool ledger_open_image(struct ledger_content *c, struct bytes root, ledger_read_fn *read, void *arg)
{
	struct ledger_pages *p = &c->l.pages;
	struct image_codec x = { .from = cursor_of(root) };
	struct buffer outline = { 0 };

	ledger_pages_fini(p);
	*p = (struct ledger_pages){ .read = read, .arg = arg };
	code_image_tables(&x, p);
	if (x.has_failed)
		return false;
	ledger_pages_stored(p);
	while (!cursor_at_end(&x.from)) {
		const uint32_t table = code_image_number(&x, 0), page = code_image_number(&x, 0);
		const struct bytes data = code_image_text(&x, BYTES_NONE);

		if (x.has_failed || !ledger_supply_page(p, table, page, data))
			return false;
	}
	ledger_get_string(p, LEDGER_OUTLINE, &outline);
	x.from = cursor_of(buffer_bytes(&outline));
	code_image_outline(&x, c);
	buffer_fini(&outline);
	c->has_filed_hashes = true;
	return !x.has_failed && !p->is_lost;
}

/* The pages for the root are found by a rehearsal, which opens the new image and notes what it reads. */
struct image_rehearsal {
	const struct ledger_pages *source;
	struct image_codec root;
	unsigned pages;
};

/* ledger_read_fn. */
static bool read_rehearsed_page(void *arg, uint32_t table, uint32_t page, uint8_t *to)
{
	struct image_rehearsal *r = arg;
	struct bytes data;

	if (r->pages++ == MAX_ROOT_PAGES)
		return false;
	CODE_FIELD(&r->root, table);
	CODE_FIELD(&r->root, page);
	data = code_image_text(&r->root, ledger_page_bytes(ledger_read_page(r->source, table, page)));
	memcpy(to, data.p, data.n);
	return true;
}

/* Read the states, the places where a delivery adds entries, and the newest emails. */
static void rehearse_inbox(const struct ledger_content *c, uint32_t inbox)
{
	struct ledger_walk w;

	for (uint32_t type = 0; type < c->type_count; type++) {
		(void)ledger_tree_get(c, LEDGER_BRANCHES, c->types[type].state);
		(void)ledger_tree_get(c, LEDGER_HISTORY + type, UINT64_MAX);
		if (count_item_pages(c, type) <= ROOT_ITEM_PAGES)
			(void)ledger_items(c, type);
	}
	(void)ledger_tree_get(c, LEDGER_UIDS + inbox, UINT64_MAX);
	(void)ledger_tree_get(c, LEDGER_ARRIVALS, UINT64_MAX);
	ledger_by_arrival(&c->l, inbox, false, &w);
	for (uint32_t i = 0, email; i < ROOT_EMAILS && (email = ledger_next_email(&w)) != 0; i++)
		(void)ledger_load_email(&c->l, email);
}

void ledger_make_image(struct ledger_content *c, uint32_t inbox, struct buffer *root)
{
	struct image_rehearsal r = { .source = &c->l.pages, .root.to = root };
	struct buffer text = { 0 };
	struct image_codec x = { .to = &text };
	struct ledger_content trial;

	ledger_file_hashes(c);
	code_image_outline(&x, c);
	ledger_put_string(&c->l.pages, LEDGER_OUTLINE, buffer_bytes(&text));
	for (uint32_t type = 0; type < c->type_count; type++) {
		if (c->types[type].item_count <= 1)
			continue;
		buffer_clear(&text);
		code_image_items(&x, &c->types[type]);
		ledger_put_string(&c->l.pages, LEDGER_ITEMS + type, buffer_bytes(&text));
	}
	buffer_clear(&text);
	code_image_tables(&x, &c->l.pages);
	buffer_add(root, buffer_bytes(&text));
	ledger_content_init(&trial);
	if (ledger_open_image(&trial, buffer_bytes(&text), read_rehearsed_page, &r))
		rehearse_inbox(&trial, inbox);
	ledger_content_fini(&trial);
	buffer_fini(&text);
}

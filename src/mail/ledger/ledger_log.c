/* ledger_log.c - the operations of a ledger: their bytes, and their effects. Each is a byte for its kind, its numbers
 * as LEB128, and for some kinds a text. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cursor.h"
#include "ledger_private.h"

void ledger_content_init(struct ledger_content *c)
{
	static atomic_uint_fast64_t numberings;

	*c = (struct ledger_content){
		.l = { .email_count = 1, .copy_count = 1, .thread_count = 1, .folder_count = 1 },
		.salt = map_hash(BYTES_LIT("the salt of a ledger")),
	};
	c->l.numbering = atomic_fetch_add(&numberings, 1) + 1;
	c->l.folders = must_calloc(1, sizeof(*c->l.folders));
	ledger_tree_init(c);
	(void)ledger_edit_email(c, 0);
	(void)ledger_edit_copy(c, 0);
	(void)ledger_edit_thread(c, 0);
	(void)ledger_intern_keywords(c, BYTES_LIT(""));
}

static void free_ledger_folder(struct ledger_folder *f)
{
	free(f->id);
	free(f->name);
	f->id = f->name = NULL;
	f->handle = (struct mail_handle){ 0 };
}

static void free_ledger_type(struct ledger_type *t)
{
	for (uint32_t i = 1; i < t->item_count; i++)
		free(t->items[i].id);
	free(t->items);
	free(t->name);
	hash_index_fini(&t->item_ids);
}

void ledger_content_fini(struct ledger_content *c)
{
	void *const arrays[] = { c->l.folders, c->sets, c->types, c->days.at, c->logged_sets.at, c->unsettled };

	for (uint32_t i = 1; i < c->l.folder_count; i++)
		free_ledger_folder(&c->l.folders[i]);
	for (uint32_t i = 0; i < c->type_count; i++)
		free_ledger_type(&c->types[i]);
	for (size_t i = 0; i < sizeof(arrays) / sizeof(arrays[0]); i++)
		free(arrays[i]);
	for (size_t i = 0; i < LEDGER_HASH_GROUPS; i++)
		hash_index_fini(&c->new_hashes[i]);
	hash_index_fini(&c->folder_ids);
	hash_index_fini(&c->expected);
	ledger_pages_fini(&c->l.pages);
	ledger_free_lists(&c->lists);
	ledger_drop_batch(c);
	map_fini(&c->set_texts);
	arena_fini(&c->set_memory);
	buffer_fini(&c->pending);
	*c = (struct ledger_content){ 0 };
}

size_t ledger_content_size(const struct ledger_content *c)
{
	const struct ledger *l = &c->l;
	size_t size = sizeof(*c) + l->pages.bytes + l->folder_count * 2 * sizeof(*l->folders) +
	              c->expected.slot_count * sizeof(struct hash_slot) + 2 * c->set_bytes + c->pending.cap;

	for (size_t i = 0; i < LEDGER_HASH_GROUPS; i++)
		size += c->new_hashes[i].slot_count * sizeof(struct hash_slot);
	for (uint32_t i = 0; i < c->type_count; i++)
		size += c->types[i].item_count * 2 * sizeof(struct tracked_item);
	for (const struct ledger_list *list = c->lists; list != NULL; list = list->next)
		size += list->name.cap + list->count * sizeof(*list->at);
	return size;
}

static void note_number(struct ledger_content *c, uint64_t number)
{
	if (number > c->number)
		c->number = (uint32_t)number;
}

static bool apply_branch_op(struct ledger_content *c, const struct ledger_op *op)
{
	c->last_tag = (uint32_t)op->n[1];
	ledger_tree_put(c, (struct ledger_entry){ (uint32_t)op->n[0], LEDGER_BRANCHES, c->last_tag });
	note_number(c, op->n[0]);
	return true;
}

static bool apply_day_op(struct ledger_content *c, const struct ledger_op *op)
{
	ledger_add_pair(&c->days, (uint32_t)op->n[0], (uint32_t)op->n[1]);
	return true;
}

static bool apply_type_op(struct ledger_content *c, const struct ledger_op *op)
{
	if (op->n[0] > c->type_count)
		return false;
	if (op->n[0] == c->type_count) {
		c->types = ledger_grow(c->types, c->type_count, sizeof(*c->types));
		c->types[c->type_count++] = (struct ledger_type){ .name = bytes_to_str(op->text) };
	}
	c->types[op->n[0]].state = (uint32_t)op->n[1];
	c->types[op->n[0]].floor = (uint32_t)op->n[2];
	note_number(c, op->n[1]);
	return true;
}

static bool apply_folder_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger *l = &c->l;
	struct ledger_folder *f;

	if (op->n[0] == 0 || op->n[0] > l->folder_count)
		return false;
	if (op->n[0] == l->folder_count) {
		l->folders = ledger_grow(l->folders, l->folder_count, sizeof(*l->folders));
		l->folders[l->folder_count] = (struct ledger_folder){ .id = bytes_to_str(op->text) };
		hash_index_put(&c->folder_ids, map_hash(op->text), l->folder_count++);
	}
	f = &l->folders[op->n[0]];
	f->uidvalidity = (uint32_t)op->n[1];
	f->modseq = op->n[2];
	f->shares_seen = op->n[3] != 0;
	if (op->text.n > 0)
		return f->id != NULL;
	if (f->copies > 0)
		return false;
	free_ledger_folder(f);
	return true;
}

static bool apply_keywords_op(struct ledger_content *c, const struct ledger_op *op)
{
	const uint32_t set = ledger_intern_keywords(c, op->text);

	ledger_add_pair(&c->logged_sets, 0, set);
	c->sets[set].logged = (uint32_t)c->logged_sets.count;
	return true;
}

static bool apply_thread_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger *l = &c->l;

	ledger_edit_thread(c, l->thread_count)->id = op->n[0];
	hash_index_put(&c->new_hashes[LEDGER_THREAD_IDS], op->n[0], l->thread_count++);
	return true;
}

static bool apply_key_op(struct ledger_content *c, const struct ledger_op *op)
{
	if (op->n[1] == 0 || op->n[1] >= c->l.thread_count)
		return false;
	hash_index_put(&c->new_hashes[LEDGER_THREAD_KEYS], op->n[0], (uint32_t)op->n[1]);
	return true;
}

static bool apply_email_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger *l = &c->l;
	struct ledger_email *e;

	if (op->n[0] == 0 || op->n[0] > l->email_count || op->n[1] == 0 || op->n[1] >= l->thread_count)
		return false;
	if (op->n[0] == l->email_count) {
		if (op->text.n == 0 || op->text.n >= EMAIL_ID_MAX)
			return false;
		e = ledger_edit_email(c, l->email_count);
		e->thread = (uint32_t)op->n[1];
		memcpy(e->id, op->text.p, op->text.n);
		hash_index_put(&c->new_hashes[LEDGER_EMAIL_IDS], ledger_hash_email_id(c, op->text), l->email_count++);
	}
	e = ledger_edit_email(c, (uint32_t)op->n[0]);
	/* A log that is replayed has destroyed the email. It must leave its places while it still has its old date. */
	if (e->is_unsettled)
		ledger_settle(c, false);
	e->received = (int64_t)op->n[2];
	e->size = (uint32_t)op->n[3];
	return e->copies == 0 && e->thread == op->n[1];
}

static bool apply_copy_op(struct ledger_content *c, const struct ledger_op *op)
{
	const uint64_t folder = op->n[0], email = op->n[2], set = op->n[3];

	if (folder >= c->l.folder_count || c->l.folders[folder].id == NULL || email >= c->l.email_count ||
	    set > c->logged_sets.count || c->l.pages.is_lost)
		return false;
	ledger_put_copy(c, (uint32_t)folder, (uint32_t)op->n[1], (uint32_t)email,
	                set == 0 ? 0 : c->logged_sets.at[set - 1].value);
	return true;
}

static bool apply_item_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger_type *t = op->n[0] >= LEDGER_FIXED_TYPES && op->n[0] < c->type_count
	                                ? ledger_items(c, (uint32_t)op->n[0])
	                                : NULL;
	struct tracked_item *item;

	if (t == NULL || op->n[1] == 0 || op->n[1] > t->item_count)
		return false;
	if (op->n[1] == t->item_count) {
		t->items = ledger_grow(t->items, t->item_count, sizeof(*t->items));
		t->items[t->item_count] = (struct tracked_item){ .id = bytes_to_str(op->text) };
		hash_index_put(&t->item_ids, map_hash(op->text), t->item_count++);
	}
	item = &t->items[op->n[1]];
	item->hash = op->n[2];
	item->minor_hash = op->n[3];
	item->major = (uint32_t)op->n[4];
	return true;
}

static struct ledger_stamp *edit_ledger_stamp(struct ledger_content *c, uint32_t type, uint32_t object)
{
	if (type == LEDGER_TYPE_EMAIL)
		return &ledger_edit_email(c, object)->stamp;
	return type == LEDGER_TYPE_THREAD ? &ledger_edit_thread(c, object)->stamp : &c->types[type].items[object].stamp;
}

static bool apply_stamp_op(struct ledger_content *c, const struct ledger_op *op)
{
	const struct ledger_stamp *s = ledger_stamp_of(c, op->n[0], op->n[1]);
	const uint32_t type = (uint32_t)op->n[0], object = (uint32_t)op->n[1];
	const uint32_t changed = (uint32_t)op->n[2], created = changed - (uint32_t)op->n[3];
	struct ledger_type *t;

	if (s == NULL)
		return false;
	t = &c->types[op->n[0]];
	if (created != s->created && created != changed)
		ledger_tree_put(c, (struct ledger_entry){ created, LEDGER_HISTORY + type, object });
	ledger_tree_put(c, (struct ledger_entry){ changed, LEDGER_HISTORY + type, object });
	*edit_ledger_stamp(c, type, object) = (struct ledger_stamp){ created - (uint32_t)op->n[4], created, changed,
		                                                     op->n[5] != 0 };
	if (changed > t->state)
		t->state = changed;
	note_number(c, changed);
	return true;
}

static const struct ledger_op_row {
	unsigned numbers;
	bool has_text;
	bool (*apply)(struct ledger_content *c, const struct ledger_op *op); /* false: OP does not fit */
} ledger_op_rows[LEDGER_OP_KINDS] = {
	[LEDGER_OP_BRANCH] = { 2, false, apply_branch_op },    [LEDGER_OP_DAY] = { 2, false, apply_day_op },
	[LEDGER_OP_TYPE] = { 3, true, apply_type_op },         [LEDGER_OP_FOLDER] = { 4, true, apply_folder_op },
	[LEDGER_OP_KEYWORDS] = { 0, true, apply_keywords_op }, [LEDGER_OP_THREAD] = { 1, false, apply_thread_op },
	[LEDGER_OP_KEY] = { 2, false, apply_key_op },          [LEDGER_OP_EMAIL] = { 4, true, apply_email_op },
	[LEDGER_OP_COPY] = { 4, false, apply_copy_op },        [LEDGER_OP_ITEM] = { 5, true, apply_item_op },
	[LEDGER_OP_STAMP] = { 6, false, apply_stamp_op },
};

void ledger_op_write(struct buffer *to, const struct ledger_op *op)
{
	const struct ledger_op_row *row = &ledger_op_rows[op->kind];

	buffer_add_u8(to, (uint8_t)op->kind);
	for (unsigned i = 0; i < row->numbers; i++)
		buffer_add_varint(to, op->n[i]);
	if (row->has_text) {
		buffer_add_varint(to, op->text.n);
		buffer_add(to, op->text);
	}
}

static bool read_ledger_op(struct cursor *from, struct ledger_op *op_r)
{
	uint64_t length = 0;
	uint8_t kind;

	if (!cursor_u8(from, &kind) || kind == 0 || kind >= LEDGER_OP_KINDS)
		return false;
	op_r->kind = kind;
	for (unsigned i = 0; i < ledger_op_rows[kind].numbers; i++) {
		if (!cursor_varint(from, &op_r->n[i]))
			return false;
	}
	return (!ledger_op_rows[kind].has_text || cursor_varint(from, &length)) &&
	       cursor_bytes(from, (size_t)length, &op_r->text);
}

void ledger_emit(struct ledger_content *c, struct ledger_op op)
{
	bool fits;

	ledger_op_write(&c->pending, &op);
	fits = ledger_op_rows[op.kind].apply(c, &op);
	assert(fits || c->l.pages.is_lost);
	(void)fits;
}

bool ledger_replay(struct ledger_content *c, struct bytes log)
{
	struct cursor from = cursor_of(log);
	struct ledger_op op;

	while (!cursor_at_end(&from)) {
		if (!read_ledger_op(&from, &op) || !ledger_op_rows[op.kind].apply(c, &op))
			return false;
	}
	ledger_settle(c, false);
	return c->type_count >= LEDGER_FIXED_TYPES && !c->l.pages.is_lost;
}

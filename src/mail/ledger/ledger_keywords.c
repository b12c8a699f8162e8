/* ledger_keywords.c - sets of keywords. Each distinct set is kept once, as text. */
#include <stdlib.h>

#include "arena_grow.h"
#include "imap_flags.h"
#include "ledger_private.h"
#include "order.h"
#include "view_keywords.h"
#include "words.h"

#define MAX_KEYWORD_LENGTH 255 /* RFC 8621 section 4.1.1 */

static const struct {
	const char *keyword;
	uint32_t flag;
} flag_keywords[] = {
	{ "$answered", IMAP_FLAG_ANSWERED },
	{ "$draft", IMAP_FLAG_DRAFT },
	{ "$flagged", IMAP_FLAG_FLAGGED },
	{ "$seen", IMAP_FLAG_SEEN },
};
#define FLAG_KEYWORD_COUNT (sizeof(flag_keywords) / sizeof(flag_keywords[0]))

struct keyword_draft {
	struct arena arena;
	struct bytes *words;
	size_t count, cap;
};

uint32_t ledger_flag_of(struct bytes keyword)
{
	for (size_t i = 0; i < FLAG_KEYWORD_COUNT; i++) {
		if (bytes_equal_str(keyword, flag_keywords[i].keyword))
			return flag_keywords[i].flag;
	}
	return 0;
}

struct bytes ledger_keywords(const struct ledger *l, uint32_t set)
{
	return ledger_content(l)->sets[set].text;
}

uint32_t ledger_keyword_sets(const struct ledger *l)
{
	return ledger_content(l)->set_count;
}

uint32_t ledger_intern_keywords(struct ledger_content *c, struct bytes text)
{
	const bool is_seen = bytes_has_word(text, BYTES_LIT("$seen"));
	uint32_t *set = map_get(&c->set_texts, text);

	if (set != NULL)
		return *set;
	c->sets = ledger_grow(c->sets, c->set_count, sizeof(*c->sets));
	c->sets[c->set_count] = (struct ledger_keyword_set){
		.text = arena_copy(&c->set_memory, text),
		.is_seen = is_seen,
		.is_unread = !is_seen && !bytes_has_word(text, BYTES_LIT("$draft")),
	};
	c->set_bytes += text.n + sizeof(*c->sets);
	set = arena_alloc(&c->set_memory, sizeof(*set));
	*set = c->set_count++;
	(void)map_put(&c->set_texts, text, set);
	return *set;
}

static void add_to_draft(struct keyword_draft *d, struct bytes word)
{
	d->words = arena_grow(&d->arena, d->words, d->count, &d->cap, sizeof(*d->words));
	d->words[d->count++] = word;
}

/* Returns the set of D's words, and frees D. */
static uint32_t finish_keyword_draft(struct ledger_content *c, struct keyword_draft *d)
{
	struct buffer text = { 0 };
	uint32_t set;

	if (d->count == 0) {
		arena_fini(&d->arena);
		return 0;
	}
	qsort(d->words, d->count, sizeof(*d->words), order_bytes);
	for (size_t i = 0; i < d->count; i++) {
		if (i > 0 && bytes_equal(d->words[i], d->words[i - 1]))
			continue;
		if (text.n > 0)
			buffer_add_u8(&text, ' ');
		buffer_add(&text, d->words[i]);
	}
	set = ledger_intern_keywords(c, buffer_bytes(&text));
	buffer_fini(&text);
	arena_fini(&d->arena);
	return set;
}

uint32_t ledger_log_keywords(struct ledger_content *c, struct store_view *v, const struct mailbox *m,
                             const struct message *message)
{
	struct keyword_draft d = { 0 };
	struct keyword_walk walk;
	struct bytes name;
	uint32_t set;

	for (size_t i = 0; i < FLAG_KEYWORD_COUNT; i++) {
		if ((message->flags & flag_keywords[i].flag) != 0)
			add_to_draft(&d, bytes_of(flag_keywords[i].keyword));
	}
	keyword_walk_begin(store_view_keywords(v, m), message->keywords, &walk);
	while (keyword_walk_next(&walk, &name)) {
		uint8_t *lower = arena_alloc(&d.arena, name.n);

		bytes_lower(lower, name);
		/* An IMAP keyword with the name of a system flag could never be removed. */
		if (name.n <= MAX_KEYWORD_LENGTH && ledger_flag_of(bytes_make(lower, name.n)) == 0)
			add_to_draft(&d, bytes_make(lower, name.n));
	}
	set = finish_keyword_draft(c, &d);
	if (set != 0 && c->sets[set].logged == 0)
		ledger_emit(c, (struct ledger_op){ LEDGER_OP_KEYWORDS, .text = c->sets[set].text });
	return c->sets[set].logged;
}

uint32_t ledger_unite_keywords(struct ledger_content *c, uint32_t copy)
{
	const struct ledger *l = &c->l;
	bool are_equal = true, are_seen = true;
	struct keyword_draft d = { 0 };
	struct hash_index added = { 0 };

	for (uint32_t i = copy; i != 0; i = ledger_copy(l, i)->next) {
		are_equal &= ledger_copy(l, i)->keywords == ledger_copy(l, copy)->keywords;
		are_seen &= c->sets[ledger_copy(l, i)->keywords].is_seen;
	}
	if (are_equal)
		return ledger_copy(l, copy)->keywords;
	for (uint32_t i = copy; i != 0; i = ledger_copy(l, i)->next) {
		struct bytes rest = c->sets[ledger_copy(l, i)->keywords].text, word;

		if (hash_index_get(&added, ledger_copy(l, i)->keywords) != 0)
			continue;
		hash_index_put(&added, ledger_copy(l, i)->keywords, i);
		while (words_next(&rest, &word)) {
			if (are_seen || !bytes_equal_str(word, "$seen"))
				add_to_draft(&d, word);
		}
	}
	hash_index_fini(&added);
	return finish_keyword_draft(c, &d);
}

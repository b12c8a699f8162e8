/* numbers.c - what clients were told once never means anything else, whoever was master. */
#include <stdlib.h>

#include "alloc.h"
#include "entry.h"
#include "whole.h"

enum number { NUMBER_UID = 1, NUMBER_MODSEQ, NUMBER_MAILBOX, NUMBER_UIDVALIDITY };

static struct given *find(uint64_t key)
{
	size_t i = (size_t)(key % w.given_cap);

	while (w.given[i].key != 0 && w.given[i].key != key)
		i = (i + 1) % w.given_cap;
	return &w.given[i];
}

static void grow(void)
{
	struct given *old = w.given;
	size_t cap = w.given_cap;

	w.given_cap = cap * 2 + 1024;
	w.given = must_calloc(w.given_cap, sizeof(*w.given));
	for (size_t i = 0; i < cap; i++) {
		if (old[i].key != 0)
			*find(old[i].key) = old[i];
	}
	free(old);
}

static void give(const struct whole_member *m, const struct entry *e, uint64_t hash, enum number kind, uint64_t of,
                 uint64_t number)
{
	static const char *const names[] = { "", "UID", "modseq", "id of a mailbox", "UIDVALIDITY" };
	const uint64_t what[] = { kind, of, number };
	struct given *g;

	if (2 * w.given_count >= w.given_cap)
		grow();
	g = find(entry_hash(bytes_make((const uint8_t *)what, sizeof(what))) | 1);
	if (g->key != 0 && g->entry != hash)
		problem("%s gives %s %llu of mailbox %llu with entry %llu, and another entry gave it before",
		        node_names[m->self], names[kind], (unsigned long long)number, (unsigned long long)of,
		        (unsigned long long)e->lsn);
	if (g->key == 0)
		w.given_count++;
	*g = (struct given){ entry_hash(bytes_make((const uint8_t *)what, sizeof(what))) | 1, hash };
}

void check_numbers(const struct whole_member *m, struct bytes raw)
{
	struct arena a = { 0 };
	struct entry_header h;
	struct entry e;
	struct fault why;
	uint64_t hash = entry_hash(raw);

	if (!entry_header_read(raw, &h) ||
	    !entry_read(bytes_sub(raw, 0, h.head_size), bytes_from(raw, h.head_size), false, &a, &e, &why)) {
		problem("%s has committed what is no entry", node_names[m->self]);
		return;
	}
	if (e.type == ENTRY_LEVEL)
		w.level_lsn = e.lsn;
	if (w.level_lsn == 0 || e.lsn <= w.level_lsn) {
		arena_fini(&a);
		return;
	}
	if (e.type == ENTRY_CREATE) {
		give(m, &e, hash, NUMBER_MAILBOX, 0, e.mailbox);
		give(m, &e, hash, NUMBER_UIDVALIDITY, 0, e.create.uidvalidity);
	}
	for (size_t i = 0; i < e.count && e.type == ENTRY_APPEND; i++) {
		give(m, &e, hash, NUMBER_UID, e.append.deliveries[i].mailbox, e.append.deliveries[i].uid);
		give(m, &e, hash, NUMBER_MODSEQ, e.append.deliveries[i].mailbox, e.append.deliveries[i].modseq);
	}
	if (e.modseq != 0)
		give(m, &e, hash, NUMBER_MODSEQ, e.mailbox, e.modseq);
	arena_fini(&a);
}

void __real_store_turn_add(struct store *s, struct intent *in, struct arena *a, struct intent_answer *answer_r);
void __wrap_store_turn_add(struct store *s, struct intent *in, struct arena *a, struct intent_answer *answer_r);
void __wrap_store_turn_add(struct store *s, struct intent *in, struct arena *a, struct intent_answer *answer_r)
{
	if (w.lie == LIE_NUMBERS && in->op == INTENT_EPOCH)
		in->epoch.skipped = 0;
	__real_store_turn_add(s, in, a, answer_r);
	if (in->op == INTENT_ARCHIVE && in->archive.action == ARCHIVE_RECALL && answer_r->result == STORE_OK)
		w.archive.counts[COUNT_RECALLED] += in->archive.body_count;
}

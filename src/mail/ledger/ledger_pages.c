/* ledger_pages.c - the first page of a new table grows as needed, so that an empty account takes little memory. */
#include "ledger_pages.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"

void ledger_pages_fini(struct ledger_pages *p)
{
	for (uint32_t table = 0; table < p->table_count; table++) {
		const struct ledger_table *t = &p->tables[table];

		for (uint32_t i = 0; i < t->cap; i++) {
			if (t->at[i] != NULL) /* few are, so this saves many calls */
				free(t->at[i]);
		}
		free(t->at);
	}
	free(p->tables);
	*p = (struct ledger_pages){ 0 };
}

struct ledger_table *ledger_table(struct ledger_pages *p, uint32_t table)
{
	if (table >= p->table_count)
		p->tables = must_realloc(p->tables, table + 1, sizeof(*p->tables));
	while (p->table_count <= table)
		p->tables[p->table_count++] = (struct ledger_table){ 0 };
	return &p->tables[table];
}

static struct ledger_page **ledger_page_slot(struct ledger_pages *p, uint32_t table, uint32_t page)
{
	struct ledger_table *t = ledger_table(p, table);

	if (page >= t->count)
		t->count = page + 1;
	if (page >= t->cap) {
		const uint32_t cap = t->count + t->count / 16;

		t->at = must_realloc(t->at, cap, sizeof(*t->at));
		memset(t->at + t->cap, 0, (cap - t->cap) * sizeof(*t->at));
		p->bytes += (cap - t->cap) * sizeof(*t->at);
		t->cap = cap;
	}
	return &t->at[page];
}

/* Create or extend *SLOT with zeros. */
static void extend_ledger_page(struct ledger_pages *p, struct ledger_page **slot, size_t size)
{
	const size_t old = *slot != NULL ? sizeof(**slot) + (*slot)->size : 0, new = sizeof(**slot) + size;

	*slot = must_realloc(*slot, 1, new);
	memset((uint8_t *)*slot + old, 0, new - old);
	(*slot)->size = (uint32_t)size;
	p->bytes += new - old;
}

const struct ledger_page *ledger_read_page(const struct ledger_pages *pages, uint32_t table, uint32_t page)
{
	struct ledger_pages *p = (struct ledger_pages *)(uintptr_t)pages;
	struct ledger_page **slot = ledger_page_slot(p, table, page);

	if (*slot != NULL)
		return *slot;
	extend_ledger_page(p, slot, LEDGER_PAGE_BYTES);
	if (page >= p->tables[table].stored)
		(*slot)->is_dirty = true;
	else if (!p->is_lost)
		p->is_lost = !p->read(p->arg, table, page, (*slot)->data);
	return *slot;
}

void *ledger_edit_page(struct ledger_pages *p, uint32_t table, uint32_t page, size_t bytes)
{
	struct ledger_page **slot = ledger_page_slot(p, table, page);

	if (*slot == NULL && (page > 0 || p->tables[table].stored > 0))
		(void)ledger_read_page(p, table, page);
	if (*slot == NULL || (*slot)->size < bytes)
		extend_ledger_page(p, slot, bytes < LEDGER_PAGE_BYTES / 4 ? bytes : LEDGER_PAGE_BYTES);
	(*slot)->is_dirty = true;
	return (*slot)->data;
}

bool ledger_supply_page(struct ledger_pages *p, uint32_t table, uint64_t page, struct bytes data)
{
	struct ledger_page **slot;

	if (table >= p->table_count || page >= p->tables[table].stored || data.n > LEDGER_PAGE_BYTES)
		return false;
	slot = ledger_page_slot(p, table, (uint32_t)page);
	extend_ledger_page(p, slot, LEDGER_PAGE_BYTES);
	memcpy((*slot)->data, data.p, data.n);
	return true;
}

struct bytes ledger_page_bytes(const struct ledger_page *page)
{
	size_t size = page->size;

	while (size > 1 && page->data[size - 1] == 0)
		size--;
	return bytes_make(page->data, size);
}

void ledger_pages_stored(struct ledger_pages *p)
{
	for (struct ledger_table *t = p->tables; t < p->tables + p->table_count; t++) {
		t->stored = t->count;
		for (uint32_t i = 0; i < t->cap; i++) {
			if (t->at[i] != NULL)
				t->at[i]->is_dirty = false;
		}
	}
}

void ledger_drop_pages(struct ledger_pages *p)
{
	for (uint32_t table = 0; table < p->table_count; table++) {
		struct ledger_table *t = &p->tables[table];

		for (uint32_t i = 0; i < t->cap; i++) {
			if (t->at[i] == NULL || t->at[i]->is_dirty)
				continue;
			p->bytes -= sizeof(*t->at[i]) + t->at[i]->size;
			free(t->at[i]);
			t->at[i] = NULL;
		}
	}
}

void ledger_put_string(struct ledger_pages *p, uint32_t table, struct bytes text)
{
	for (uint32_t i = 0; (size_t)i * LEDGER_PAGE_BYTES < text.n; i++) {
		const struct bytes part = bytes_sub(text, (size_t)i * LEDGER_PAGE_BYTES, LEDGER_PAGE_BYTES);

		if (memcmp(ledger_read_page(p, table, i)->data, part.p, part.n) != 0)
			memcpy(ledger_edit_page(p, table, i, part.n), part.p, part.n);
	}
}

void ledger_get_string(struct ledger_pages *p, uint32_t table, struct buffer *to)
{
	for (uint32_t i = 0; i < ledger_table(p, table)->count && !p->is_lost; i++)
		buffer_add(to, bytes_make(ledger_read_page(p, table, i)->data, LEDGER_PAGE_BYTES));
}

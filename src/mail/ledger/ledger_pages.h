/* ledger_pages.h - arrays whose pages are read when they are first used.
 *
 * A *table* is a series of pages, which hold either rows of one size or one string of bytes. A page that was changed is
 * *dirty* until it has been stored; any other can be dropped and read again.
 *
 * Reading a row cannot fail. If its page cannot be read, it is all zeros, which ends every list, and IS_LOST is set.
 * Nothing that was computed afterwards may be stored or shown. */
#ifndef ROOST_MAIL_LEDGER_LEDGER_PAGES_H
#define ROOST_MAIL_LEDGER_LEDGER_PAGES_H

#include "buffer.h"

#define LEDGER_PAGE_BYTES 4048 /* with its checksum, it fits into one page of the store's index */

struct ledger_page {
	uint32_t size; /* only the first page of a new table has less than LEDGER_PAGE_BYTES */
	bool is_dirty;
	alignas(uint64_t) uint8_t data[];
};

struct ledger_table {
	struct ledger_page **at; /* NULL elements are not in memory */
	uint32_t cap;
	uint32_t count, stored; /* of its pages; later ones than the stored begin as zeros */
};

/* Copy a stored page to TO, which is zeroed. */
typedef bool ledger_read_fn(void *arg, uint32_t table, uint32_t page, uint8_t *to);

/* Zero-initialize it. */
struct ledger_pages {
	struct ledger_table *tables;
	uint32_t table_count;
	bool is_lost;
	size_t bytes; /* of memory */
	ledger_read_fn *read;
	void *arg;
};

void ledger_pages_fini(struct ledger_pages *p);
/* It is added if it is missing. */
struct ledger_table *ledger_table(struct ledger_pages *p, uint32_t table);
const struct ledger_page *ledger_read_page(const struct ledger_pages *p, uint32_t table, uint32_t page);
/* Return the data of a page for changing its first BYTES. The page moves if it is shorter than that. */
void *ledger_edit_page(struct ledger_pages *p, uint32_t table, uint32_t page, size_t bytes);
/* Supply a stored page, so that it need not be read. False: there is no such page, or DATA is too long. */
bool ledger_supply_page(struct ledger_pages *p, uint32_t table, uint64_t page, struct bytes data);
/* What has to be stored of PAGE: all but the zeros at its end. */
struct bytes ledger_page_bytes(const struct ledger_page *page);
/* Note that the dirty pages have been stored. */
void ledger_pages_stored(struct ledger_pages *p);
/* Free all pages that are not dirty. */
void ledger_drop_pages(struct ledger_pages *p);

/* Make TEXT the content of TABLE. Only the pages that differ become dirty. */
void ledger_put_string(struct ledger_pages *p, uint32_t table, struct bytes text);
/* TO is empty. It receives that text, and whatever follows it in the table's pages. */
void ledger_get_string(struct ledger_pages *p, uint32_t table, struct buffer *to);

/* TABLE exists, and has rows of SIZE bytes. */
static inline const void *ledger_row(const struct ledger_pages *p, uint32_t table, uint32_t size, uint32_t row)
{
	const struct ledger_table *t = &p->tables[table];
	const uint32_t rows = LEDGER_PAGE_BYTES / size, number = row / rows;
	const struct ledger_page *page = number < t->cap ? t->at[number] : NULL;

	return (page != NULL ? page : ledger_read_page(p, table, number))->data + (size_t)(row % rows) * size;
}

/* A new row is zeroed, and may move the others. */
static inline void *ledger_edit_row(struct ledger_pages *p, uint32_t table, uint32_t size, uint32_t row)
{
	const uint32_t rows = LEDGER_PAGE_BYTES / size, offset = row % rows * size;

	return (uint8_t *)ledger_edit_page(p, table, row / rows, offset + size) + offset;
}

#endif

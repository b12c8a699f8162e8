/* backend_dav_wing.c - the row by which DAV plugs into a backend, and address books as lists of Sieve scripts. */
#include "address_books.h"
#include "backend_wing.h"
#include "background.h"
#include "calendar_jobs.h"
#include "colleague_book.h"
#include "dav_handlers.h"
#include "imported_resource.h"
#include "lists.h"
#include "mime_syntax.h"
#include "sieve.h"
#include "view_others.h"

extern struct background_job leaver_count;
extern struct background_job meeting_sweep;

static struct background_job *const dav_jobs[] = {
	&leaver_count,  /* summarizes the deleted users for the next job */
	&meeting_sweep, /* lets meetings follow deleted users and calendars */
	NULL,
};

static const struct call_handler *const dav_call_tables[] = { dav_calls, NULL };

static void begin_dav(struct backend *b)
{
	b->address_cache = address_cache_new();
	colleague_books_start();
}

static void close_dav(struct backend *b)
{
	if (b->address_cache != NULL)
		address_cache_free(&b->address_cache);
	colleague_books_close();
}

static struct bytes find_book_member(const void *addresses, struct bytes value)
{
	return book_addresses_find(addresses, value);
}

static bool read_book_members(struct backend *b, struct book_list_request *q, struct bytes name,
                              struct sieve_members *members_r, struct fault *why)
{
	const bool is_default = bytes_equal_nocase_str(name, "default");
	const struct book_addresses *addresses;
	struct buffer decoded = { 0 };
	struct mailbox book;
	bool is_found;

	mime_decode_escapes(name, '%', false, &decoded);
	is_found = q->root.n > 0 && (is_default ? address_book_default(q->view, q->root, &book)
	                                        : address_book_named(q->view, q->root, buffer_bytes(&decoded), &book));
	buffer_fini(&decoded);
	if (store_view_has_failed(q->view))
		return fault_set(why, FAULT_TRANSIENT, "the address books cannot be read");
	if (!is_found)
		return is_default; /* everybody has that one */
	addresses = address_book_addresses(b->address_cache, q->view, &book, q->until_ns, q->arena, why);
	q->is_unfinished = addresses == NULL && why->kind == FAULT_NONE;
	if (addresses != NULL)
		*members_r = (struct sieve_members){ book_addresses_text(addresses), find_book_member, addresses };
	return addresses != NULL;
}

const struct backend_wing backend_dav_wing = {
	.calls = dav_call_tables,
	.jobs = dav_jobs,
	.calendar_job_kinds = calendar_job_kinds,
	.begin = begin_dav,
	.close = close_dav,
	.add_to_delivery = calendar_jobs_add_to_delivery,
	.book_members = read_book_members,
	.resource_facts = imported_resource_facts,
	.add_resource = imported_resource_add,
};

/* cluster_pages.c - sends XPAGE and XLOCATIONS. After a refusal, a complete list supplies the rest. */
#include "cluster_pages.h"

#include "directory_link.h"
#include "domain.h"
#include "domain_usage.h"
#include "user_name.h"

#define PAGE_ANSWER_MS 60000
#define COMPLETE_LIST_MS 600000
#define MAX_RECORDS_ASKED 1000

struct page_reader {
	struct cluster_page *page;
	mupdate_record_fn *record;
	void *arg;
	size_t count;
};

static void pass_page_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct page_reader *r = arg;

	r->count++;
	r->record(r->arg, name, location, is_active, acl);
}

static void pass_if_on_page(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct page_reader *r = arg;

	if (bytes_starts(name, r->page->prefix) && bytes_compare(name, r->page->from) >= 0)
		r->record(r->arg, name, location, is_active, acl);
}

static enum directory_outcome ask_for_page(struct page_reader *r)
{
	static const char *const choices[] = { "all", "server", "shared", "group", "misplaced" };
	struct cluster_page *p = r->page;
	const size_t left = p->limit > 0 ? p->limit - r->count : MAX_RECORDS_ASKED;
	const struct bytes args[] = {
		bytes_compare(p->from, p->prefix) > 0 ? p->from : p->prefix,
		p->prefix,
		bytes_of(arena_printf(p->arena, "%zu", left < MAX_RECORDS_ASKED ? left : MAX_RECORDS_ASKED)),
		bytes_of(choices[p->choice]),
		p->subject,
	};
	struct buffer next = { 0 };
	struct directory_call call = { .commands = &(struct directory_command){ "XPAGE", args, 5 },
		                       .count = 1,
		                       .timeout_ms = PAGE_ANSWER_MS,
		                       .record = pass_page_record,
		                       .arg = r,
		                       .text = &next };
	const enum directory_outcome outcome = directory_link_call(directory_link_shared(), &call);

	if (outcome == DIRECTORY_OK)
		p->from = arena_copy(p->arena, buffer_bytes(&next));
	buffer_fini(&next);
	return outcome;
}

static bool fail_unlisted(struct fault *why)
{
	return fault_set(why, FAULT_TRANSIENT, "the mupdate server has not sent the list of mailboxes");
}

bool cluster_list_page(const struct config *config, struct cluster_page *page, mupdate_record_fn *record, void *arg,
                       struct fault *why)
{
	struct page_reader r = { page, record, arg, 0 };
	enum directory_outcome outcome = DIRECTORY_UNKNOWN_COMMAND;
	bool ok;

	if (!directory_link_connect(directory_link_shared(), config, why))
		return false;
	while (directory_link_level(directory_link_shared()) >= MUPDATE_LEVEL_RANGES &&
	       (outcome = ask_for_page(&r)) == DIRECTORY_OK) {
		if (page->from.n == 0 || (page->limit > 0 && r.count >= page->limit))
			return true;
	}
	if (outcome == DIRECTORY_LOST || outcome == DIRECTORY_LATE)
		return fail_unlisted(why);
	ok = page->choice == MAILBOXES_OF_SERVER
	             ? cluster_list_server(config, page->subject, COMPLETE_LIST_MS, pass_if_on_page, &r, why)
	             : cluster_list(config, page->prefix, COMPLETE_LIST_MS, pass_if_on_page, &r, why);
	page->from = BYTES_NONE;
	return ok;
}

struct bytes cluster_domain_prefix(const struct config *config, struct bytes domain, struct arena *a)
{
	if (domain.n == 0 || !user_names_have_domains(config) ||
	    domain_is_same(bytes_of(config_string(config, "defaultdomain")), domain))
		return BYTES_NONE;
	return bytes_of(arena_printf(a, "%.*s!", BYTES_FMT(domain)));
}

bool cluster_domain_has(const struct config *config, struct bytes domain, struct bytes mailbox)
{
	struct buffer own = { 0 };
	bool has = domain.n == 0;

	/* Without `virtdomains` a name has no domain. The list of users counts it for the default one too. */
	if (!has && domain_of_mailbox(config, mailbox, &own))
		has = bytes_equal(buffer_bytes(&own), domain);
	else if (!has && !user_names_have_domains(config))
		has = domain_is_same(bytes_of(config_string(config, "defaultdomain")), domain);
	buffer_fini(&own);
	return has;
}

bool cluster_find_each(const struct config *config, const struct bytes *names, size_t count, mupdate_record_fn *record,
                       void *arg, struct fault *why)
{
	struct arena a = { 0 };
	struct directory_command *commands = arena_array(&a, count + 1, sizeof(*commands));
	struct directory_call call = {
		.commands = commands, .count = count, .timeout_ms = PAGE_ANSWER_MS, .record = record, .arg = arg
	};
	bool ok;

	for (size_t i = 0; i < count; i++)
		commands[i] = (struct directory_command){ "FIND", &names[i], 1 };
	ok = count == 0 ||
	     (directory_link_connect(directory_link_shared(), config, why) &&
	      (directory_link_call(directory_link_shared(), &call) == DIRECTORY_OK || fail_unlisted(why)));
	arena_fini(&a);
	return ok;
}

bool cluster_count_locations(const struct config *config, cluster_location_fn *fn, void *arg)
{
	struct directory_link *l = directory_link_shared();
	struct buffer text = { 0 };
	struct directory_call call = { .commands = &(struct directory_command){ .word = "XLOCATIONS" },
		                       .count = 1,
		                       .timeout_ms = PAGE_ANSWER_MS,
		                       .text = &text };
	struct fault why;
	const bool ok = directory_link_connect(l, config, &why) && directory_link_level(l) >= MUPDATE_LEVEL_RANGES &&
	                directory_link_call(l, &call) == DIRECTORY_OK;

	for (struct bytes rest = buffer_bytes(&text); ok && rest.n > 0;) {
		struct bytes line = bytes_cut(&rest, '\n');
		uint64_t users, mailboxes;

		if (bytes_to_u64(bytes_cut(&line, ' '), SIZE_MAX, &users) &&
		    bytes_to_u64(bytes_cut(&line, ' '), SIZE_MAX, &mailboxes))
			fn(arg, line, users, mailboxes);
	}
	buffer_fini(&text);
	return ok;
}

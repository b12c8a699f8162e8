/* cyrus_fit.c - the limits are those of Cyrus 3.6 with its defaults. A server with others refuses during the copy. */
#include "cyrus_fit.h"

#include <inttypes.h>

#include "backend_login.h"
#include "calendar_job.h"
#include "cyrus_files.h"
#include "imap_flags.h"
#include "sieve.h"
#include "sieve_records.h"
#include "submission_store.h"
#include "view_find.h"
#include "view_keywords.h"
#include "view_others.h"
#include "view_quotas.h"
#include "view_scripts.h"
#include "words.h"

#define CYRUS_LACKS_CHARACTERS BYTES_LIT("\"%/;<>\\`{|}")
/* The version of the target is not known, so this includes the comparator, which Cyrus 3.6 lacks and 3.12 has. */
#define CYRUS_LACKS_EXTENSIONS \
	BYTES_LIT("spamtest spamtestplus virustest foreverypart mime extracttext comparator-i;unicode-casemap")

struct fitting {
	struct store_view *view;
	struct arena arena;
	cyrus_misfit_fn *fn;
	void *arg;
	uint64_t kept, expiring, high_limits, odd_dates, keys, empty_values, open_to_many;
	uint64_t records[RECORD_KINDS];
};

uint32_t cyrus_time(int64_t seconds)
{
	return seconds < 1 ? 1 : seconds > UINT32_MAX ? UINT32_MAX : (uint32_t)seconds;
}

bool cyrus_fits_script(struct bytes name, struct bytes text, struct fault *why)
{
	sieve_extensions_t allowed = SIEVE_ALL_EXTENSIONS;
	struct sieve_script *script;

	if (bytes_find(name, '/') < name.n || !bytes_is_ascii(name) || name.n > 240)
		return fault_set(why, FAULT_CLIENT, "its name has a slash, is not ASCII or is too long");
	for (struct bytes rest = CYRUS_LACKS_EXTENSIONS, word; words_next(&rest, &word);)
		allowed &= ~sieve_extension_find(word, SIEVE_ALL_EXTENSIONS);
	if ((script = sieve_compile(text, allowed, why)) == NULL)
		return false;
	sieve_script_free(&script);
	return true;
}

static void tell_count(struct fitting *f, uint64_t count, const char *what)
{
	if (count > 0)
		f->fn(f->arg, false, arena_printf(&f->arena, "%s: %" PRIu64, what, count));
}

static void fit_attribute(void *arg, const struct attribute *of)
{
	struct fitting *f = arg;

	f->keys += bytes_equal_str(of->name, ATTRIBUTE_SECRET "urlauth");
	f->expiring += bytes_equal_str(of->name, "/shared/vendor/cmu/cyrus-imapd/expire");
	f->records[record_kind_of(of->user)]++;
	f->empty_values += bytes_starts(of->name, BYTES_LIT("/")) && of->value.n == 0;
}

bool cyrus_fits_name(struct bytes name, enum mailbox_type type, struct fault *why)
{
	bool fits = bytes_is_ascii(name) && name.p[0] != '$' && name.p[0] != '~' &&
	            (type != MAILBOX_MAIL || names_type_at_cyrus(name) == MAILBOX_MAIL);

	for (size_t i = 0; i < CYRUS_LACKS_CHARACTERS.n; i++)
		fits = fits && bytes_find(name, CYRUS_LACKS_CHARACTERS.p[i]) == name.n;
	return fits || fault_set(why, FAULT_CLIENT, "Cyrus does not allow the name %.*s: rename it", BYTES_FMT(name));
}

static bool is_open_to_many(struct bytes acl)
{
	struct bytes who;
	acl_rights_t rights;

	while (acl_next(&acl, &who, &rights)) {
		if ((rights & ACL_READ) != 0 && (acl_is_group(who) || bytes_equal_str(who, "anyone")))
			return true;
	}
	return false;
}

static bool is_scheduling_job(struct fitting *f, const struct message *msg)
{
	const struct attribute mark = { msg->uid, BYTES_LIT(COLLECTION_USER), BYTES_LIT(CALENDAR_JOB_MARK),
		                        BYTES_NONE };
	struct bytes value;

	return (msg->flags & IMAP_FLAG_DELETED) != 0 &&
	       store_view_attribute(f->view, msg->mailbox, &mark, &value, NULL) == STORE_OK;
}

static void fit_mailbox(struct fitting *f, const struct mailbox *m)
{
	struct keyword_set keywords = { 0 }, more;
	struct view_messages it;
	struct message msg;
	struct fault why;
	struct quota q;

	if (!cyrus_fits_name(m->name, mailbox_type_of(m->acl), &why))
		f->fn(f->arg, true, why.what);
	if (store_view_complete_quota(f->view, m->name, &q, &why) == STORE_OK) {
		for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++)
			f->high_limits += q.limits.limit[i] > UINT32_MAX;
	}
	f->kept += store_view_count_kept(f->view, m->id);
	f->open_to_many += m->unseen < m->exists && mailbox_is_mail(m->acl) && is_open_to_many(m->acl) &&
	                   !store_view_shares_seen(f->view, m->id);
	store_view_each_attribute(f->view, m->id, 0, fit_attribute, f);
	for (store_view_messages(f->view, m->id, 1, &it); view_messages_next(&it, &msg);) {
		f->odd_dates += cyrus_time(msg.internaldate) != msg.internaldate;
		if (keyword_count(m) > CYRUS_KEYWORDS) {
			keyword_slots_of(store_view_keywords(f->view, m), msg.keywords, &more);
			keyword_set_join(&keywords, &more);
		}
		if (mailbox_type_of(m->acl) == MAILBOX_JMAP_SUBMISSIONS && submission_is_job(f->view, m->id, msg.uid))
			f->fn(f->arg, true,
			      "a message is waiting to be sent, which Cyrus would not do: wait, or cancel it");
		if (mailbox_type_of(m->acl) == MAILBOX_CALENDAR && is_scheduling_job(f, &msg))
			f->fn(f->arg, true, "an invitation is waiting to be delivered, which Cyrus would not do: wait");
		if (msg.size == 0)
			f->fn(f->arg, true,
			      arena_printf(&f->arena, "Cyrus takes no empty message: expunge UID %u of %.*s", msg.uid,
			                   BYTES_FMT(m->name)));
	}
	view_messages_end(&it);
	if (keyword_set_count(&keywords) > CYRUS_KEYWORDS)
		f->fn(f->arg, true,
		      arena_printf(&f->arena, "Cyrus allows %d keywords in a mailbox, and %.*s has %u: remove some",
		                   CYRUS_KEYWORDS, BYTES_FMT(m->name), keyword_set_count(&keywords)));
}

static void fit_user(struct fitting *f, struct bytes user, mailbox_id_t inbox)
{
	struct view_attributes entries;
	struct view_scripts it;
	struct attribute of;
	struct fault why;
	uint64_t count = 0;

	for (store_view_scripts(f->view, inbox, &it); view_scripts_next(&it);) {
		if (!cyrus_fits_script(it.name, it.text, &why))
			f->fn(f->arg, it.is_active,
			      arena_printf(&f->arena, "the %sscript \"%.*s\", which Cyrus cannot take: %s",
			                   it.is_active ? "active " : "", BYTES_FMT(it.name), why.what));
	}
	(void)view_scripts_end(&it); /* the view knows of a failure */
	for (store_view_attributes(f->view, 0, 0, user, &entries); view_attributes_next(&entries, &of);)
		count++;
	view_attributes_end(&entries);
	tell_count(f, count, "private annotations of the server");
}

static void fit_tree(struct fitting *f, struct bytes root)
{
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	struct quota q;
	mailbox_id_t id;
	uint64_t deleted = 0;

	for (store_view_tree(f->view, root, &it); view_names_next(&it, &name, &id);) {
		if (store_view_mailbox_by_id(f->view, id, &m, NULL) == STORE_OK)
			fit_mailbox(f, &m);
	}
	view_names_end(&it);
	store_view_names(f->view, bytes_of(arena_printf(&f->arena, "DELETED.%.*s.", BYTES_FMT(root))), &it);
	while (view_names_next(&it, &name, &id))
		deleted += !names_is_stale(name, &name);
	view_names_end(&it);
	if (store_view_quota_of(f->view, root, &q, NULL) == STORE_OK && !bytes_equal(q.root, root))
		f->fn(f->arg, false,
		      arena_printf(&f->arena, "the quota of %.*s, which is above it", BYTES_FMT(q.root)));
	tell_count(f, deleted, "deleted folders that `roost undelete` could bring back");
	tell_count(f, f->kept, "expunged messages that `roost undelete` could bring back");
	tell_count(f, f->odd_dates, "dates of arrival before 1970 or after 2106");
	tell_count(f, f->high_limits, "quota limits of 4 TiB, or 2^32, and more");
	tell_count(f, f->expiring, "old mail, once cyr_expire runs there, in folders with the annotation expire");
	tell_count(f, f->keys, "keys of URLAUTH");
	for (size_t kind = 0; kind < RECORD_KINDS; kind++) {
		if (record_table[kind].at_cyrus == RECORD_LOST)
			tell_count(f, f->records[kind], record_table[kind].description);
	}
	tell_count(f, f->empty_values, "empty annotations of folders");
	tell_count(f, f->open_to_many,
	           "folders where a first-time reader from a group, or anyone, may find more mail unseen");
}

bool cyrus_fit_check(const struct backend *b, struct bytes root, cyrus_misfit_fn *fn, void *arg, struct fault *why)
{
	const struct names names = names_of(b->cfg, BYTES_NONE, true);
	struct fitting f = { .view = backend_view(b, why), .fn = fn, .arg = arg };
	struct buffer user = { 0 };
	struct mailbox inbox;
	const struct backend_login login = backend_login_at_cyrus(b->cfg, "");
	bool ok;

	if (f.view == NULL)
		return false;
	if (login.account == NULL || login.password == NULL)
		fn(arg, true,
		   arena_printf(&f.arena, "%s needs proxy_authname and proxy_password: one of Cyrus's admins",
		                b->server));
	fit_tree(&f, root);
	if (names_is_user_root(root) && names_owner(&names, root, &user) &&
	    store_view_mailbox(f.view, root, &inbox, why) == STORE_OK)
		fit_user(&f, buffer_bytes(&user), inbox.id);
	ok = !store_view_has_failed(f.view) || fault_set(why, FAULT_OPERATOR, "the index cannot be read");
	store_view_close(&f.view);
	buffer_fini(&user);
	arena_fini(&f.arena);
	return ok;
}

/* filter_mailbox.c - the mailbox that a script means. By name it may be anywhere; by id or special use it is one of the
 * user's own on this server. */
#include "acl_inherit.h"
#include "blocking_call.h"
#include "directory_find.h"
#include "filter_private.h"
#include "mail_metadata.h"
#include "mailbox_op.h"
#include "outbox_file.h"
#include "special_use.h"
#include "view_find.h"

#define ABSENT_MOST 100 /* for more the directory is not asked */
#define SEARCHED_ON_A_LOOP 2000
#define SEARCHED_MOST 1000000

struct absent_mailbox *filter_wanted(const struct filter *f)
{
	struct absent_mailbox *a = f->absent;

	while (a != NULL && a->state != ABSENT_TO_ASK && a->state != ABSENT_TO_CREATE)
		a = a->next;
	return a;
}

void filter_add_creation(const struct filter *f, struct absent_mailbox *a, struct mailbox_op *op)
{
	struct attribute_change use = { f->user, BYTES_LIT(METADATA_SPECIAL_USE), BYTES_NONE, true, f->decision.inbox };
	struct buffer uses = { 0 };

	a->state = ABSENT_CREATED;
	special_use_write(&uses, a->uses);
	use.value = buffer_bytes(&uses);
	mailbox_op_also_create(op, a->name, a->acl, &(struct attribute_changes){ .at = &use, .count = a->uses != 0 },
	                       true, f->user);
	buffer_fini(&uses);
}

static struct absent_mailbox *note_absent(struct filter *f, struct bytes internal)
{
	struct absent_mailbox *a = f->absent;

	while (a != NULL && !bytes_equal(a->name, internal))
		a = a->next;
	if (a != NULL || f->absent_count == ABSENT_MOST)
		return a;
	a = arena_alloc(f->kept, sizeof(*a));
	*a = (struct absent_mailbox){ .next = f->absent,
		                      .name = arena_copy(f->kept, internal),
		                      .is_own = names_is_below(internal, f->decision.inbox),
		                      .state = ABSENT_TO_ASK };
	f->absent_count++;
	return f->absent = a;
}

static bool find_with_acl(struct filter *f, struct bytes internal, struct filter_mailbox *m_r, struct bytes *acl_r)
{
	const struct absent_mailbox *a;
	struct mail_error e;
	struct mailbox m;

	if (store_view_mailbox(f->view, internal, &m, NULL) == STORE_OK) {
		*m_r = (struct filter_mailbox){ .id = m.id };
		*acl_r = m.acl;
	} else if ((a = note_absent(f, internal)) != NULL && a->state == ABSENT_ELSEWHERE) {
		*m_r = (struct filter_mailbox){ .id = 0 };
		*acl_r = a->acl;
	} else {
		return false;
	}
	m_r->name = arena_copy(&f->scratch, internal);
	if (!mail_check(&f->as, MAY_FILE, internal, *acl_r, &m_r->rights, &e) && e.code == MAIL_GROUPS_UNKNOWN)
		f->lacks_groups = true;
	if (bytes_equal(internal, folder_of_user(f->user)))
		m_r->rights = ACL_ALL;
	return true;
}

bool filter_find_internal(struct filter *f, struct bytes internal, struct filter_mailbox *m_r)
{
	struct bytes acl;

	return find_with_acl(f, internal, m_r, &acl);
}

bool filter_find_acl(void *filter, struct bytes internal, struct bytes *acl_r)
{
	struct filter_mailbox m;

	return find_with_acl(filter, internal, &m, acl_r);
}

bool filter_may_exist(struct filter *f, struct bytes internal)
{
	const struct absent_mailbox *a;

	if (internal.n == 0)
		return false;
	if (store_view_partition(f->view, internal) != PARTITION_NONE)
		return true;
	a = note_absent(f, internal);
	return a == NULL || a->state != ABSENT_NOWHERE;
}

/* Empty: no mailbox can have that name. */
static struct bytes internal_name_of(struct filter *f, struct bytes name, bool is_utf8)
{
	struct names names = f->as.names;
	struct buffer to = { 0 };

	names.is_utf8 = is_utf8;
	/* A shared folder is its own INBOX and has no other personal mailbox: such names are read as an
	 * administrator's. */
	if (folder_of_user(f->user).n > 0) {
		if (bytes_equal_nocase_str(name, "INBOX"))
			return f->decision.inbox;
		names.is_admin = !names_to_internal(&names, name, &to, NULL) ||
		                 names_is_owner(&names, buffer_bytes(&to), names.user);
		buffer_clear(&to);
	}
	name = names_to_internal(&names, name, &to, NULL) ? arena_copy(&f->scratch, buffer_bytes(&to)) : BYTES_NONE;
	buffer_fini(&to);
	return name;
}

static bool find_among_own(struct filter *f, const struct sieve_mailbox *wanted, struct bytes only,
                           struct filter_mailbox *m_r);

/* Scripts that were written for Cyrus have names in modified UTF-7, and special uses in place of names. */
bool filter_find_named(struct filter *f, struct bytes name, struct filter_mailbox *m_r)
{
	const struct bytes internal = internal_name_of(f, name, true);
	const struct bytes old = bytes_find(name, '&') < name.n ? internal_name_of(f, name, false) : BYTES_NONE;

	if (bytes_starts(name, BYTES_LIT("\\")) && store_view_partition(f->view, internal) == PARTITION_NONE) {
		if (bytes_equal_nocase_str(name, "\\Inbox"))
			return filter_find_internal(f, f->decision.inbox, m_r);
		if (find_among_own(f, &(struct sieve_mailbox){ .special_use = name }, BYTES_NONE, m_r))
			return true;
	}
	if (old.n > 0 && store_view_partition(f->view, internal) == PARTITION_NONE && filter_find_internal(f, old, m_r))
		return true;
	return internal.n > 0 && filter_find_internal(f, internal, m_r);
}

static bool has_object_id(struct filter *f, mailbox_id_t id, struct bytes wanted)
{
	struct buffer is = { 0 };
	struct mailbox m;
	bool has;

	if (store_view_mailbox_by_id(f->view, id, &m, NULL) == STORE_OK)
		mail_mailbox_id(&f->backend->mail, &m, &is);
	has = bytes_equal(buffer_bytes(&is), wanted);
	buffer_fini(&is);
	return has;
}

bool filter_may_search(const struct filter *f)
{
	return f->searched < (f->may_block ? SEARCHED_MOST : SEARCHED_ON_A_LOOP);
}

/* ONLY: the internal name that it has to have; empty: any. */
static bool find_among_own(struct filter *f, const struct sieve_mailbox *wanted, struct bytes only,
                           struct filter_mailbox *m_r)
{
	struct special_uses all = { 0 };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	unsigned uses;
	bool is_found = false;

	if (!filter_may_search(f) || !special_use_parse(wanted->special_use, &uses))
		return false;
	if (uses != 0)
		mail_special_uses(&f->as.names, f->view, &all);
	store_view_tree(f->view, f->decision.inbox, &it);
	while (!is_found && filter_may_search(f) && view_names_next(&it, &name, &id)) {
		f->searched++;
		is_found = (id == f->inbox || names_is_below(name, f->decision.inbox)) &&
		           (only.n == 0 || bytes_equal(name, only)) &&
		           (uses == 0 || (special_use_of(&all, &f->as.names, name) & uses) == uses) &&
		           (wanted->id.n == 0 || has_object_id(f, id, wanted->id)) &&
		           filter_find_internal(f, name, m_r);
	}
	view_names_end(&it);
	special_uses_fini(&all);
	return is_found;
}

bool filter_find(struct filter *f, const struct sieve_mailbox *wanted, struct filter_mailbox *m_r)
{
	*m_r = (struct filter_mailbox){ .rights = 0 };
	if (wanted->name.n > 0 && !filter_find_named(f, wanted->name, m_r))
		return false;
	if ((wanted->id.n > 0 || wanted->special_use.n > 0) && !find_among_own(f, wanted, m_r->name, m_r))
		return false;
	return access_grants(MAY_FILE, m_r->rights);
}

/* As CREATE does it: the nearest mailbox above must allow it. */
static void want_created(struct filter *f, const struct sieve_mailbox *wanted)
{
	const struct bytes name = internal_name_of(f, wanted->name, true);
	struct absent_mailbox *a = name.n > 0 ? note_absent(f, name) : NULL;
	struct filter_mailbox above;
	struct bytes at = names_above(name), acl = BYTES_NONE;

	while (at.n > 0 && !find_with_acl(f, at, &above, &acl))
		at = names_above(at);
	for (const struct absent_mailbox *other = f->absent; other != NULL; other = other->next) {
		if (other->state == ABSENT_TO_ASK || other->state == ABSENT_UNAVAILABLE)
			return;
	}
	if (a == NULL || a->state != ABSENT_NOWHERE || at.n == 0 || !access_grants(MAY_CREATE_BELOW, above.rights) ||
	    f->lacks_groups || !names_is_canonical(bytes_from(name, at.n)))
		return;
	acl = acl_inherit(f->backend->cfg, SHOWN_BY_ALTNAMESPACE, name, (struct acl_parent){ at, acl }, f->kept);
	/* The script could not use a folder beside another user's INBOX. */
	if (!a->is_own && !mail_may(&f->as, MAY_FILE, name, acl))
		return;
	a->state = ABSENT_TO_CREATE;
	a->acl = acl;
	if (!names_is_below(name, f->decision.inbox) || !special_use_parse(wanted->special_use, &a->uses))
		a->uses = 0;
}

/* Of several mailboxes with the use, the named one is taken (RFC 8579 section 4). */
static bool find_by_use(struct filter *f, const struct sieve_mailbox *m, struct filter_mailbox *m_r)
{
	return m->special_use.n > 0 && ((find_among_own(f, m, internal_name_of(f, m->name, true), m_r) &&
	                                 access_grants(MAY_FILE, m_r->rights)) ||
	                                filter_find(f, &(struct sieve_mailbox){ .special_use = m->special_use }, m_r));
}

bool filter_find_existing(struct filter *f, const struct sieve_mailbox *wanted, struct filter_mailbox *m_r)
{
	return filter_find(f, &(struct sieve_mailbox){ .id = wanted->id }, m_r) || find_by_use(f, wanted, m_r) ||
	       filter_find(f, &(struct sieve_mailbox){ .name = wanted->name }, m_r);
}

static bool may_create(const struct filter *f, const struct sieve_action *action)
{
	return folder_of_user(f->user).n == 0 && (action->creates || config_switch(f->backend->cfg, "anysievefolder"));
}

bool filter_find_target(struct filter *f, const struct sieve_action *action, struct filter_mailbox *m_r)
{
	const struct sieve_mailbox *m = &action->mailbox;

	if (filter_find_existing(f, m, m_r))
		return true;
	if (m_r->name.n == 0 && filter_may_search(f) && may_create(f, action))
		want_created(f, m);
	return false;
}

bool filter_is_thorough(const struct filter *f)
{
	return f->absent_count < ABSENT_MOST && filter_may_search(f);
}

enum sieve_filing filter_try_filing(void *filter, const struct sieve_action *action)
{
	struct filter *f = filter;
	struct filter_mailbox m;

	if (filter_find_target(f, action, &m))
		return SIEVE_FILING_WORKS;
	if (m.name.n > 0)
		return SIEVE_FILING_NO_RIGHT;
	for (struct absent_mailbox *a = f->absent; a != NULL; a = a->next) {
		if (a->state == ABSENT_TO_CREATE) {
			a->state = ABSENT_NOWHERE;
			return SIEVE_FILING_WORKS;
		}
	}
	if (filter_is_thorough(f))
		return SIEVE_FILING_NO_MAILBOX;
	/* Beyond the limits, only a mailbox about which the directory was asked is certainly missing. */
	if (!filter_may_search(f) || may_create(f, action))
		return SIEVE_FILING_WORKS;
	return filter_may_exist(f, internal_name_of(f, action->mailbox.name, true)) ? SIEVE_FILING_WORKS
	                                                                            : SIEVE_FILING_NO_MAILBOX;
}

bool filter_ask_directory(struct filter *f, struct absent_mailbox *a)
{
	struct backend *b = f->backend;
	struct member_directory_request r = { .verb = MEMBER_FIND, .name = a->name };

	a->acl = blocking_call_directory(b, b->shards[0].loop, &r, f->kept).acl;
	a->state = r.is_found ? ABSENT_ELSEWHERE : ABSENT_NOWHERE;
	return directory_find_settles(b, &r, a->is_own);
}

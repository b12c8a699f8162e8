/* scheduler.c - users' addresses, stamps, jobs and copies of events. */
#include "scheduler.h"

#include "account_history.h"
#include "address.h"
#include "clock.h"
#include "domain.h"
#include "itip_guest.h"
#include "mailbox_tree.h"
#include "own_address.h"
#include "registry.h"

/* A user, and what has been looked up for them. */
struct calendar_user {
	struct backend *backend;
	struct arena *arena;
	struct bytes name; /* empty: they have no account */
	struct bytes address;
	struct map relations;
};

/* Without virtual domains, address_account() also finds a local user for a foreign domain. */
static bool find_local_account(const struct calendar_user *u, struct registry_txn *t, struct bytes address,
                               struct account *account_r)
{
	const struct bytes domain = address_split(address).domain;

	if (own_address_at_server(u->backend, t, address, u->arena, account_r))
		return true;
	if (!address_account(t, u->backend->cfg, address, account_r))
		return history_former_holder(t, u->backend->cfg, address, u->arena, account_r);
	return address_domain_is_ours(t, u->backend->cfg, domain) ||
	       own_address_is_same(address, own_address_main(u->backend, t, bytes_of(account_r->name), u->arena));
}

static enum itip_relation look_up_relation(const struct calendar_user *u, struct bytes address)
{
	enum itip_relation relation = own_address_is_same(address, u->address) ? ITIP_OWN : ITIP_OUTSIDER;
	struct registry_txn *t;
	struct account account;

	if (u->name.n == 0)
		return relation;
	t = registry_read();
	if (find_local_account(u, t, address, &account))
		relation = names_same_user(u->backend->cfg, bytes_of(account.name), u->name) ? ITIP_OWN : ITIP_LOCAL;
	registry_end(&t);
	if (relation != ITIP_OUTSIDER)
		return relation;
	switch (own_address_alias(u->backend->cfg, u->name, address, u->arena)) {
	case ALIAS_OF_USER:
		return ITIP_OWN_ALIAS;
	case ALIAS_OF_OTHERS:
		return ITIP_LOCAL;
	default:
		return ITIP_OUTSIDER;
	}
}

static enum itip_relation cached_relation(void *arg, struct bytes address)
{
	struct calendar_user *u = arg;
	enum itip_relation *relation = map_get(&u->relations, address);

	if (relation == NULL) {
		relation = arena_alloc(u->arena, sizeof(*relation));
		*relation = look_up_relation(u, address);
		map_put(&u->relations, address, relation);
	}
	return *relation;
}

static void free_relations(void *map)
{
	map_fini(map);
}

static struct calendar_user *new_calendar_user(struct scheduler *s)
{
	struct calendar_user *u = arena_zalloc(s->arena, sizeof(*u));

	u->backend = s->backend;
	u->arena = s->arena;
	arena_on_free(s->arena, free_relations, &u->relations);
	return u;
}

void scheduler_init(struct scheduler *s, struct backend *b, struct mail_task *t, struct bytes root)
{
	struct calendar_user *owner;
	struct registry_txn *txn;
	struct account account;

	*s = (struct scheduler){ .backend = b, .task = t, .arena = &t->arena, .root = root };
	owner = new_calendar_user(s);
	owner->name = mailbox_owner_in(s->arena, root);
	if (owner->name.n > 0) {
		txn = registry_read();
		owner->address = own_address_main(b, txn, owner->name, s->arena);
		s->is_room = account_by_name(txn, b->cfg, owner->name, &account) && account_is_room(&account);
		s->is_closed = s->is_room && (json_get_flag(account.record, "disabled") ||
		                              !domain_check_active(txn, owner->name, NULL));
		registry_end(&txn);
	}
	s->itip = (struct itip_context){ .arena = s->arena,
		                         .ical = ical_context_new(BYTES_NONE, s->arena),
		                         .owner = { cached_relation, owner },
		                         .stamp = clock_wall_us() };
}

struct itip_user scheduler_sender(struct scheduler *s, struct bytes address, bool may_be_local)
{
	struct calendar_user *u = new_calendar_user(s);
	struct registry_txn *t = registry_read();
	struct account account;

	u->address = address;
	if (may_be_local && find_local_account(u, t, address, &account))
		u->name = arena_copy(s->arena, bytes_of(account.name));
	registry_end(&t);
	return (struct itip_user){ cached_relation, u };
}

void scheduler_act_for_owner(struct scheduler *s, const struct itip_change *change)
{
	const struct calendar_user *owner = s->itip.owner.arg;
	struct calendar_user *guest = new_calendar_user(s);
	struct registry_txn *t = registry_read();

	guest->name = s->task->user.names.user;
	guest->address = own_address_main(s->backend, t, guest->name, s->arena);
	registry_end(&t);
	if (owner->address.n > 0)
		itip_act_for_owner(&s->itip, change,
		                   &(struct itip_guest){ { cached_relation, guest }, guest->address, owner->address });
}

void scheduler_follow(struct scheduler *s, const struct resource *old)
{
	const struct bytes tag = old != NULL ? old->schedule_tag : BYTES_NONE;
	const size_t dash = bytes_find(tag, '-'), dot = bytes_find(tag, '.');
	uint64_t stamp;

	s->organizer_id = BYTES_NONE;
	s->binding = bytes_from(tag, dot + 1);
	/* A change also uses the stamp before its own. Tags from Cyrus are too long to be read as stamps. */
	if (!bytes_to_u64(bytes_sub(tag, 0, dot < dash ? dot : dash), (uint64_t)1 << 56, &stamp))
		return;
	s->organizer_id = bytes_from(tag, dash + 1);
	if (s->itip.stamp < (int64_t)stamp + 2)
		s->itip.stamp = (int64_t)stamp + 2;
}

struct bytes scheduler_tag(const struct scheduler *s)
{
	if (s->organizer_id.n == 0 && s->binding.n > 0)
		return bytes_of(arena_printf(s->arena, "%lld.%.*s", (long long)s->itip.stamp, BYTES_FMT(s->binding)));
	return bytes_of(arena_printf(s->arena, "%lld%s%.*s", (long long)s->itip.stamp, s->organizer_id.n > 0 ? "-" : "",
	                             BYTES_FMT(s->organizer_id)));
}

struct bytes scheduler_take_job(struct scheduler *s, struct bytes uid)
{
	char id[ACCOUNT_ID_LENGTH + 1];
	struct buffer text = { 0 };

	if (s->itip.message_count == 0)
		return BYTES_NONE;
	account_new_id(id);
	schedule_job_write(&text, &(struct schedule_job){ bytes_of(id), s->itip.sender, uid, s->itip.messages,
	                                                  s->itip.message_count });
	s->itip.message_count = 0;
	s->itip.sender = BYTES_NONE;
	return arena_adopt(s->arena, &text);
}

bool scheduler_read(struct scheduler *s, const struct resource *r, struct arena *a, struct vcomponent **calendar_r,
                    struct mail_error *e)
{
	struct buffer data = { 0 };
	const bool ok = collection_read(s->task, r, &data, e);
	struct fault why;

	*calendar_r = ok ? vobject_parse(arena_copy(a, buffer_bytes(&data)), a, &why) : NULL;
	buffer_fini(&data);
	return ok;
}

bool scheduler_find_copies(struct scheduler *s, struct bytes uid, const struct collection *except,
                           struct schedule_copies *copies_r, struct mail_error *e)
{
	struct collection *calendars;
	size_t count;

	*copies_r = (struct schedule_copies){ 0 };
	if (!collection_list(s->task, s->root, MAILBOX_CALENDAR, &calendars, &count, e))
		return e->code == MAIL_NO_MAILBOX;
	for (size_t i = 0; i < count && copies_r->count < SCHEDULE_MAX_COPIES; i++) {
		const struct collection *c = &calendars[i];
		struct resource *r;

		if (c->role != COLLECTION_PLAIN || (except != NULL && c->mailbox.id == except->mailbox.id))
			continue;
		if (!collection_resource_with_uid(s->task, c, uid, &r, e))
			return false;
		if (r != NULL && (r->facts.flags & RESOURCE_HAS_ORGANIZER))
			copies_r->at[copies_r->count++] = (struct schedule_copy){ c, r };
		else if (r != NULL)
			copies_r->has_plain = true;
	}
	return true;
}

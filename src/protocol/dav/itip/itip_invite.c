/* itip_invite.c - the organizer's messages. Attendees who are in the same instances form an audience, and share them.
 */
#include "itip_event.h"

#include "arena_grow.h"
#include "map.h"

/* An attendee's view has these bits for each pair of parts, and then one byte for whether a REQUEST is forced. */
enum { VIEW_WAS_IN = 1, VIEW_IS_IN = 2 };

struct audience {
	const uint8_t *view;
	struct bytes *addresses;
	size_t count, cap;
	struct audience *next;
};

struct invitation {
	struct itip_context *x;
	const struct itip_event *old, *new;
	struct itip_pair *pairs;
	size_t count;
	const struct itip_user *replier; /* not NULL: only answers are passed on */

	struct audience *audiences, **last;
	size_t attendee_count;
	struct map by_key, by_view; /* to audiences */
	struct map informed;        /* the keys of those who get a message */
};

bool itip_is_invited(const struct itip_context *x, const struct itip_event *e, const struct itip_attendee *a)
{
	return itip_is_served(a->line) && !bytes_equal_nocase(a->address, e->organizer) &&
	       itip_relation(&x->owner, a->address) != ITIP_OWN;
}

static const struct itip_attendee *served_attendee(const struct itip_part *p, uint64_t key)
{
	const struct itip_attendee *a = itip_is_live(p) ? itip_attendee(p, key) : NULL;

	return a != NULL && itip_is_served(a->line) ? a : NULL;
}

static void join_audience(struct invitation *v, const struct itip_attendee *a)
{
	struct arena *arena = v->x->arena;
	uint8_t *view = arena_zalloc(arena, v->count + 1);
	struct audience *audience;

	for (size_t i = 0; i < v->count; i++) {
		const struct itip_attendee *now = served_attendee(&v->pairs[i].new, a->key);

		view[i] = (served_attendee(&v->pairs[i].old, a->key) ? VIEW_WAS_IN : 0) | (now ? VIEW_IS_IN : 0);
		if (now && bytes_equal_nocase_str(vproperty_parameter(now->line, "SCHEDULE-FORCE-SEND"), "REQUEST"))
			view[v->count] = true;
	}
	audience = map_get(&v->by_view, bytes_make(view, v->count + 1));
	if (audience == NULL) {
		audience = *v->last = arena_zalloc(arena, sizeof(*audience));
		audience->view = view;
		v->last = &audience->next;
		map_put(&v->by_view, bytes_make(view, v->count + 1), audience);
	}
	audience->addresses = arena_grow(arena, audience->addresses, audience->count, &audience->cap,
	                                 sizeof(*audience->addresses));
	audience->addresses[audience->count++] = a->address;
	map_put_u64(&v->by_key, a->key, audience);
	v->attendee_count++;
}

static bool gather_audiences(struct invitation *v, const struct itip_event *e, size_t max)
{
	for (size_t i = 0; i < e->count; i++) {
		for (size_t k = 0; k < e->parts[i].attendee_count; k++) {
			const struct itip_attendee *a = &e->parts[i].attendees[k];

			if (a->address.n == 0 || map_get_u64(&v->by_key, a->key) || !itip_is_invited(v->x, e, a))
				continue;
			if (v->replier != NULL && (itip_relation(&v->x->owner, a->address) == ITIP_OUTSIDER ||
			                           itip_relation(v->replier, a->address) == ITIP_OWN))
				continue;
			if (v->attendee_count == max)
				return false;
			join_audience(v, a);
		}
	}
	return true;
}

static bool loses_series(const struct invitation *v, const struct audience *to)
{
	return v->pairs[0].old.id == ITIP_MASTER && to->view[0] == VIEW_WAS_IN;
}

static bool is_news_for(const struct invitation *v, const struct audience *to, size_t i)
{
	return (to->view[i] & VIEW_IS_IN) &&
	       (!(to->view[i] & VIEW_WAS_IN) || loses_series(v, to) || itip_has_changed(&v->pairs[i]));
}

static bool needs_request(const struct invitation *v, const struct audience *to)
{
	for (size_t i = 0; i < v->count; i++) {
		if (is_news_for(v, to, i))
			return true;
	}
	return false;
}

static struct schedule_news news_for_audience(const struct invitation *v, const struct audience *to)
{
	const bool has_new_series = v->pairs[0].new.id == ITIP_MASTER &&is_news_for(v, to, 0);
	struct schedule_news news = { 0 };
	const char *ids = "";

	for (size_t i = 0, listed = 0; i < v->count; i++) {
		const struct itip_part *p = &v->pairs[i].new;

		news.is_update |= (to->view[i] & VIEW_WAS_IN) != 0;
		if (!has_new_series && !p->is_derived && is_news_for(v, to, i) && listed++ < SCHEDULE_MAX_NEWS)
			ids = arena_printf(v->x->arena, "%s %.*s", ids,
			                   BYTES_FMT(bytes_trim(vobject_value(p->component, "RECURRENCE-ID"))));
	}
	news.instances = bytes_trim(bytes_of(ids));
	return news;
}

static bool send_request(struct invitation *v, const struct audience *to)
{
	const char *purpose = v->replier != NULL ? ITIP_FOR_ANSWERS : to->view[v->count] ? ITIP_FORCED : NULL;
	struct vcomponent *master = NULL;
	struct itip_draft m;

	itip_draft_begin(&m, "REQUEST", purpose, v->x->stamp, v->new, v->new);
	m.is_local_only = v->replier != NULL;
	m.news = news_for_audience(v, to);
	for (size_t i = 0; i < v->count; i++) {
		const struct itip_part *p = &v->pairs[i].new;
		struct vcomponent *c;

		if (p->component == NULL || p->is_derived)
			continue;
		if (to->view[i] & VIEW_IS_IN) {
			c = itip_draft_add(&m, p);
			if (vobject_property(c, "ORGANIZER") == NULL)
				itip_draft_add_line(&m, c, v->new->organizer_line);
			master = p->id == ITIP_MASTER ? c : master;
		} else if (master != NULL) {
			itip_add_renamed(master, "EXDATE", p->id_line, &m.arena);
		}
	}
	return itip_draft_send(v->x, &m, to->addresses, to->count);
}

static void add_cancelled_part(struct invitation *v, struct itip_draft *m, const struct itip_pair *p,
                               const struct audience *to)
{
	const uint32_t next = p->old.sequence + (p->old.sequence < INT32_MAX);
	struct vcomponent *c = itip_draft_add_outline(m, v->old, &p->old,
	                                              p->new.sequence > next ? p->new.sequence : next);

	/* Without a status, it only removes these attendees. */
	if (!itip_is_live(&p->new))
		vobject_add(c, "STATUS", BYTES_LIT("CANCELLED"), &m->arena);
	for (size_t i = 0; i < to->count; i++)
		itip_draft_add_line(m, c, itip_attendee(&p->old, itip_key(to->addresses[i]))->line);
}

/* It is older than the REQUEST of the same change, which may reach the same user under another address. */
static bool send_cancel(struct invitation *v, const struct audience *to)
{
	const size_t count = loses_series(v, to) ? 1 : v->count;
	struct itip_draft m;

	itip_draft_begin(&m, "CANCEL", NULL, v->x->stamp - 1, v->old, v->new);
	for (size_t i = 0; i < count && itip_draft_has_room(&m); i++) {
		if (to->view[i] == VIEW_WAS_IN)
			add_cancelled_part(v, &m, &v->pairs[i], to);
	}
	return itip_draft_send(v->x, &m, to->addresses, to->count);
}

static bool inform_audience(struct invitation *v, struct audience *to, bool only_forced)
{
	const bool requests = to->view[v->count] || (!only_forced && needs_request(v, to));
	const bool cancels = !only_forced && bytes_find(bytes_make(to->view, v->count), VIEW_WAS_IN) < v->count;

	for (size_t i = 0; (requests || cancels) && i < to->count; i++)
		map_put_u64(&v->informed, itip_key(to->addresses[i]), to);
	return (!cancels || send_cancel(v, to)) && (!requests || send_request(v, to));
}

static bool inform_audiences(struct invitation *v, size_t max, bool only_forced)
{
	bool ok;

	v->last = &v->audiences;
	v->pairs = itip_pairs(v->x, v->old, v->new, &v->count);
	v->x->sender = v->new->count > 0 ? v->new->organizer : v->old->organizer;
	ok = gather_audiences(v, v->new, max) && gather_audiences(v, v->old, max);
	for (struct audience *to = v->audiences; ok && to != NULL; to = to->next)
		ok = inform_audience(v, to, only_forced);
	map_fini(&v->by_key);
	map_fini(&v->by_view);
	return ok;
}

static void mark_pending(struct invitation *v, const struct itip_attendee *a, bool only_forced)
{
	const bool is_forced = vproperty_parameter(a->line, "SCHEDULE-FORCE-SEND").n > 0;
	const char *status = NULL;

	if (!itip_is_invited(v->x, v->new, a))
		return;
	if (map_get_u64(&v->informed, a->key) != NULL)
		status = ITIP_PENDING;
	else if (a->address.n == 0 && !only_forced)
		status = ITIP_BAD_USER;
	else if (is_forced)
		status = "2.3"; /* the parameter was ignored */
	if (status != NULL)
		vproperty_set_parameter(a->line, "SCHEDULE-STATUS", bytes_of(status), v->x->arena);
	vproperty_set_parameter(a->line, "SCHEDULE-FORCE-SEND", BYTES_NONE, v->x->arena);
}

bool itip_invite(struct itip_context *x, const struct itip_event *old, const struct itip_event *new, bool only_forced)
{
	struct invitation v = { .x = x, .old = old, .new = new };
	const bool ok = inform_audiences(&v, 2 * DAV_MAX_ATTENDEES, only_forced);

	for (size_t i = 0; i < new->count; i++) {
		for (size_t k = 0; k < new->parts[i].attendee_count; k++)
			mark_pending(&v, &new->parts[i].attendees[k], only_forced);
	}
	map_fini(&v.informed);
	return ok;
}

void itip_pass_on_answers(struct itip_context *x, const struct itip_event *e, const struct itip_user *replier)
{
	const struct itip_event none = { 0 };
	struct invitation v = { .x = x, .old = &none, .new = e, .replier = replier };

	if (!inform_audiences(&v, ITIP_MAX_OBSERVERS, false))
		x->message_count = 0;
	map_fini(&v.informed);
}

/* salvager.c - the holder's side of salvage: items of divergent tails that only this member had go to the master, one
 * after the other, and their files when all is done.
 *
 * An item counts as done once the entry that did it is here, too, for until then the master's disk alone has it. What
 * the master could not do is kept until an operator has decided (`roost salvage`); decisions come as files, looked for
 * each second. Whoever is master itself does its own items. */
#include "salvager.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "cursor.h"
#include "links.h"
#include "log.h"
#include "salvage_merge.h"
#include "salvager_private.h"
#include "ticker.h"
#include "writer.h"

#define LOOK_MS 1000
#define LAST_LOOK_MS 15000
/* Under way at once; one item may be larger. */
#define WINDOW_ITEMS 64
#define WINDOW_BYTES (4u << 20)
/* Results after which the states are written, though more are under way: they are only a matter of not asking again. */
#define SAVE_RESULTS 256

static void close_held(struct held *h)
{
	salvage_file_close(&h->file);
	free(h->is_sent);
}

struct held *salvager_find_held(const struct salvager *s, struct salvage_name name)
{
	for (size_t i = 0; i < s->count; i++) {
		struct salvage_name n = salvage_file_name(s->held[i].file);

		if (n.epoch == name.epoch && n.first == name.first)
			return &s->held[i];
	}
	return NULL;
}

static void count_items(struct salvager *s)
{
	s->kept = s->pending = 0;
	for (size_t i = 0; i < s->count; i++) {
		for (size_t k = 0; k < salvage_file_count(s->held[i].file); k++) {
			enum salvage_state state = salvage_file_fate(s->held[i].file, k).state;

			s->kept += state == SALVAGE_IS_KEPT;
			s->pending += state == SALVAGE_IS_PENDING || state == SALVAGE_IS_FORCED;
		}
	}
}

/* What is merged by an entry that is not here, though this member is further, was merged at a master whose end is lost:
 * again. */
bool salvager_is_done(struct member_partition *p, struct held *h, size_t i)
{
	struct salvage_fate fate = salvage_file_fate(h->file, i);

	if (fate.state == SALVAGE_IS_DISCARDED)
		return true;
	if (fate.state != SALVAGE_IS_MERGED || fate.lsn > store_applied_lsn(p->store))
		return false;
	if (store_epoch_at(p->store, fate.lsn) == fate.epoch)
		return true;
	salvage_file_set(h->file, i, &(struct salvage_fate){ .state = SALVAGE_IS_PENDING });
	h->next = 0;
	return false;
}

/* Take up what is in salvage/ and not known yet. */
static void load_files(struct member_partition *p)
{
	struct salvager *s = p->salvager;
	struct fault why;
	size_t n;
	struct salvage_name *names = salvage_names(store_salvage_dir(p->store), ".items", &n, &why);

	for (size_t i = 0; names != NULL && i < n; i++) {
		struct salvage_file *f;

		if (salvager_find_held(s, names[i]) != NULL)
			continue;
		f = salvage_file_open(store_salvage_dir(p->store), names[i], &why);
		if (f == NULL) {
			log_event(LOG_ERROR, "driver.salvage.unreadable", LOG_FAULT(&why));
			continue;
		}
		s->held = must_realloc(s->held, s->count + 1, sizeof(*s->held));
		s->held[s->count++] = (struct held){ .file = f,
			                             .is_sent = must_calloc(salvage_file_count(f), sizeof(bool)) };
	}
	free(names);
	salvager_find_open_copies(p);
	count_items(s);
}

static void save_states(struct member_partition *p)
{
	struct salvager *s = p->salvager;
	struct fault why;

	for (size_t i = 0; i < s->count; i++) {
		if (!salvage_file_save(s->held[i].file, &why))
			log_event(LOG_ERROR, "driver.salvage.unwritable", LOG_FAULT(&why));
	}
	s->unsaved = 0;
}

static void remove_done(struct member_partition *p)
{
	struct salvager *s = p->salvager;
	struct fault why;

	for (size_t i = 0; i < s->count; i++) {
		struct held *h = &s->held[i];
		char name[SALVAGE_NAME_TEXT];
		bool all = true;

		for (size_t k = 0; all && k < salvage_file_count(h->file); k++)
			all = salvager_is_done(p, h, k);
		if (!all)
			continue;
		salvage_name_text(salvage_file_name(h->file), name);
		if (!salvage_file_remove(h->file, &why)) {
			log_event(LOG_ERROR, "driver.salvage.unwritable", LOG_FAULT(&why));
			continue;
		}
		log_event(LOG_INFO, "driver.salvage.done", LOG_STR("suffix", name));
		close_held(h);
		memmove(h, h + 1, (s->count - i - 1) * sizeof(*h));
		s->count--;
		i--;
	}
}

/* Its kept items that only wanted for the mailbox that ITEM has made. */
static void wake_dependents(struct held *h, const struct salvage_item *item)
{
	for (size_t i = 0; i < salvage_file_count(h->file); i++) {
		struct salvage_fate fate = salvage_file_fate(h->file, i);
		struct arena a = { 0 };
		struct salvage_item other;
		struct fault why;

		if (fate.state == SALVAGE_IS_KEPT && fate.outcome == SALVAGE_NO_MAILBOX &&
		    salvage_file_item(h->file, i, &a, &other, &why) && other.mailbox == item->mailbox &&
		    other.mailbox_epoch == item->mailbox_epoch)
			salvage_file_set(h->file, i, &(struct salvage_fate){ .state = SALVAGE_IS_PENDING });
		arena_fini(&a);
	}
	h->next = 0;
}

void salvager_take_result(struct member_partition *p, struct held *h, size_t i, const struct salvage_fate *fate)
{
	struct salvager *s = p->salvager;
	struct buffer words = { 0 };
	struct arena a = { 0 };
	struct salvage_item item;
	struct fault why;

	salvage_file_set(h->file, i, fate);
	s->unsaved++;
	if (salvage_file_item(h->file, i, &a, &item, &why)) {
		if (fate->state == SALVAGE_IS_KEPT) {
			salvage_item_describe(&words, &item);
			log_event(LOG_WARNING, "driver.salvage.kept", LOG_BYTES("item", buffer_bytes(&words)),
			          LOG_STR("why", salvage_outcome_text(fate->outcome)));
		} else if (item.kind == SALVAGE_MAILBOX) {
			wake_dependents(h, &item);
		}
	}
	buffer_fini(&words);
	arena_fini(&a);
}

/* The master's word on the item that ID names. */
static void take_answer(struct member_partition *p, size_t peer, struct bytes id, enum salvage_outcome outcome,
                        lsn_t lsn, epoch_t epoch)
{
	struct salvager *s = p->salvager;
	struct cursor c = cursor_of(id);
	struct salvage_name name;
	uint64_t i;

	(void)peer;
	if (!cursor_u64le(&c, &name.epoch) || !cursor_u64le(&c, &name.first) || !cursor_u64le(&c, &i))
		return;
	for (size_t k = 0; k < s->count; k++) {
		struct held *h = &s->held[k];
		struct salvage_name n = salvage_file_name(h->file);

		if (n.epoch != name.epoch || n.first != name.first || i >= salvage_file_count(h->file) ||
		    !h->is_sent[i])
			continue;
		h->is_sent[i] = false;
		s->sent--;
		s->sent_bytes -= salvage_file_item_size(h->file, (size_t)i);
		if (outcome == SALVAGE_RETRY || outcome == SALVAGE_NEEDS_NAME) {
			h->next = 0;
			s->not_before_ms = clock_mono_ms() + backoff_failed(&s->backoff, clock_mono_ms());
		} else {
			const struct salvage_fate fate = { outcome == SALVAGE_MERGED ? SALVAGE_IS_MERGED
				                                                     : SALVAGE_IS_KEPT,
				                           outcome, lsn, epoch };

			backoff_reset(&s->backoff);
			salvager_take_result(p, h, (size_t)i, &fate);
		}
	}
	if (s->sent == 0)
		s->has_names_sent = false;
	if ((s->sent == 0 && !s->is_reading) || s->unsaved >= SAVE_RESULTS)
		save_states(p);
	salvager_send_pending(p);
}

/* Sending. */

static void put_id(uint8_t to[SALVAGE_ITEM_ID], struct salvage_name name, uint64_t i)
{
	struct buffer b = { to, 0, SALVAGE_ITEM_ID };

	buffer_add_u64le(&b, name.epoch);
	buffer_add_u64le(&b, name.first);
	buffer_add_u64le(&b, i);
}

void salvager_send_item(struct member_partition *p, struct held *h, size_t i, const struct salvage_item *item,
                        bool is_forced)
{
	struct writer *w = p->writer;
	struct salvager *s = p->salvager;
	struct buffer bytes = { 0 }, raw = { 0 };
	uint8_t id[SALVAGE_ITEM_ID];

	h->is_sent[i] = true;
	s->sent++;
	s->sent_bytes += salvage_file_item_size(h->file, i);
	s->has_names_sent = s->has_names_sent || item->kind == SALVAGE_MAILBOX || item->kind == SALVAGE_RENAME;
	put_id(id, salvage_file_name(h->file), i);
	salvage_item_write(&bytes, item);
	if (replica_role(w->core) == REPLICA_MASTER) {
		salvage_merge(p, buffer_bytes(&bytes), item->body, is_forced, w->self, bytes_make(id, sizeof(id)),
		              take_answer);
	} else {
		const struct peer_message msg = { .type = MESSAGE_SALVAGE, .epoch = replica_epoch(w->core) };

		/* u8 forced, 24 bytes that name it, bytes32 item, the message's bytes */
		buffer_add_u8(&raw, is_forced);
		buffer_add(&raw, bytes_make(id, sizeof(id)));
		buffer_add_bytes32(&raw, buffer_bytes(&bytes));
		links_send_with(w, (size_t)replica_master(w->core), &msg, buffer_bytes(&raw), item->body);
	}
	buffer_fini(&bytes);
	buffer_fini(&raw);
}

bool salvager_may_send(struct member_partition *p)
{
	struct writer *w = p->writer;
	int master = replica_master(w->core);

	if (w->is_closed || w->is_stopping || clock_mono_ms() < p->salvager->not_before_ms)
		return false;
	if (replica_role(w->core) == REPLICA_MASTER)
		return w->is_serving && w->is_gate_open;
	return replica_role(w->core) == REPLICA_FOLLOWER && master >= 0 && w->peers[master].link != NULL;
}

static bool is_names(enum salvage_kind kind)
{
	return kind == SALVAGE_MAILBOX || kind == SALVAGE_RENAME;
}

/* Send what may be sent of H. False: it waits. */
static bool send_pending_of(struct member_partition *p, struct held *h)
{
	struct salvager *s = p->salvager;
	bool is_first = true, waits = false;

	for (size_t i = h->next; i < salvage_file_count(h->file); i++) {
		enum salvage_state state = salvage_file_fate(h->file, i).state;
		struct arena a = { 0 };
		struct salvage_item item;
		struct fault why;

		waits = waits || h->is_sent[i];
		if (h->is_sent[i] || (state != SALVAGE_IS_PENDING && state != SALVAGE_IS_FORCED)) {
			if (is_first && !h->is_sent[i])
				h->next = i + 1;
			else
				is_first = false;
			continue;
		}
		if (s->sent >= WINDOW_ITEMS || (s->sent > 0 && s->sent_bytes >= WINDOW_BYTES) || !salvager_may_send(p))
			return false;
		if (!salvage_file_item(h->file, i, &a, &item, &why)) {
			log_event(LOG_ERROR, "driver.salvage.unreadable", LOG_FAULT(&why));
			salvage_file_set(h->file, i, &(struct salvage_fate){ SALVAGE_IS_KEPT, SALVAGE_REFUSED, 0, 0 });
			arena_fini(&a);
			continue;
		}
		if (item.is_archived || salvager_waits_for_copy(s, &item, state == SALVAGE_IS_FORCED)) {
			h->next = is_first ? i + 1 : h->next;
			arena_fini(&a);
			continue;
		}
		is_first = false;
		/* Names one after the other, and all before what is in them. */
		if (s->has_names_sent || (is_names(item.kind) && s->sent > 0)) {
			arena_fini(&a);
			return false;
		}
		salvager_send_item(p, h, i, &item, state == SALVAGE_IS_FORCED);
		arena_fini(&a);
		waits = true;
	}
	return !waits;
}

void salvager_send_pending(struct member_partition *p)
{
	struct salvager *s = p->salvager;
	size_t finished = 0;

	/* An item that is done at once must not come back here from within. */
	if (s->is_pumping || !salvager_may_send(p))
		return;
	s->is_pumping = true;
	while (finished < s->count && send_pending_of(p, &s->held[finished]))
		finished++;
	if (finished == s->count)
		salvager_read_next_copy(p);
	s->is_pumping = false;
}

void salvager_forget_sent(struct member_partition *p)
{
	struct salvager *s = p->salvager;

	if (s == NULL)
		return;
	for (size_t i = 0; i < s->count; i++) {
		memset(s->held[i].is_sent, 0, salvage_file_count(s->held[i].file) * sizeof(bool));
		s->held[i].next = 0;
	}
	s->sent = 0;
	s->sent_bytes = 0;
	s->has_names_sent = false;
	/* Another master may take what this one could not. */
	s->not_before_ms = 0;
	backoff_reset(&s->backoff);
}

/* The other's items, and its answers. */

static void answer_peer(struct member_partition *p, size_t peer, struct bytes id, enum salvage_outcome outcome,
                        lsn_t lsn, epoch_t epoch)
{
	struct writer *w = p->writer;
	const struct peer_message msg = { .type = MESSAGE_SALVAGED,
		                          .epoch = replica_epoch(w->core),
		                          .lsn = lsn,
		                          .committed = epoch,
		                          .time_ms = outcome,
		                          .raw = id };

	links_send(w, peer, &msg);
}

void salvager_message(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	struct writer *w = p->writer;
	struct cursor c = cursor_of(msg->raw);
	struct bytes id, item;
	uint8_t is_forced;

	if (msg->type == MESSAGE_SALVAGED) {
		if (msg->raw.n == SALVAGE_ITEM_ID && msg->time_ms < SALVAGE_OUTCOMES &&
		    replica_role(w->core) == REPLICA_FOLLOWER)
			take_answer(p, peer, msg->raw, (enum salvage_outcome)msg->time_ms, msg->lsn, msg->committed);
		return;
	}
	if (!cursor_u8(&c, &is_forced) || !cursor_bytes(&c, SALVAGE_ITEM_ID, &id) ||
	    !cursor_bytes32(&c, ENTRY_HEAD_MAX, &item)) {
		log_event(LOG_ERROR, "driver.salvage.broken", LOG_STR("member", w->peers[peer].name));
		links_disconnect(w, peer);
		return;
	}
	if (replica_role(w->core) != REPLICA_MASTER || !w->is_serving)
		answer_peer(p, peer, id, SALVAGE_RETRY, 0, 0);
	else
		salvage_merge(p, item, cursor_rest(&c), is_forced != 0, peer, id, answer_peer);
}

void salvager_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct salvager *s = p->salvager;
	uint64_t now = clock_mono_ms();
	struct fault why;

	if (s->count > 0)
		ticker_due(w, s->look_ms);
	if (now < s->look_ms || w->is_closed)
		return;
	s->look_ms = now + LOOK_MS;
	load_files(p);
	for (size_t i = 0; i < s->count; i++) {
		if (!salvage_file_take_asked(s->held[i].file, &why))
			log_event(LOG_ERROR, "driver.salvage.unreadable", LOG_FAULT(&why));
		s->held[i].next = 0;
	}
	if (s->sent == 0) {
		save_states(p);
		remove_done(p);
	}
	salvager_send_pending(p);
	count_items(s);
}

void salvager_open(struct member_partition *p)
{
	p->salvager = must_calloc(1, sizeof(*p->salvager));
	backoff_init(&p->salvager->backoff, LOOK_MS, LAST_LOOK_MS);
	backoff_init(&p->salvager->read_backoff, LOOK_MS, LAST_LOOK_MS);
	load_files(p);
}

void salvager_look(struct member_partition *p)
{
	load_files(p); /* the status counts the items before the member can be in sync */
	p->salvager->look_ms = 0;
}

void salvager_close(struct member_partition *p)
{
	struct salvager *s = p->salvager;

	if (s == NULL)
		return;
	save_states(p);
	for (size_t i = 0; i < s->count; i++)
		close_held(&s->held[i]);
	map_fini(&s->open_copies);
	free(s->held);
	free(s);
	p->salvager = NULL;
}

void salvager_counts(const struct member_partition *p, uint64_t *kept_r, uint64_t *pending_r)
{
	*kept_r = p->salvager->kept;
	*pending_r = p->salvager->pending;
}

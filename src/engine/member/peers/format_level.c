/* format_level.c - up to which format level the members of this server read what a master may write
 * (store_format_level()).
 *
 * Each says so in its HELLO, a member of the first release by a zero. Once all of sync_peers are connected and have
 * said more than is in force, the master journals the least of it. From then on who reads less cannot follow: it would
 * refuse the journal, or a snapshot. The master says which member that is, and does not send it anything. */
#include "format_level.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "intent.h"
#include "json.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "store_archived.h"
#include "writer.h"

/* Between two lines about a member that comes again and again. */
#define TELL_MS 60000
#define AGAIN_MS 3000

struct format_level {
	struct peer_level {
		uint64_t reads; /* as told over the present link */
		bool has_told;
	} peers[REPLICA_MEMBERS_MAX];
	struct intent intent;
	atomic_uint_fast64_t not_before_ms; /* after it failed; 0: it never has */
	uint64_t refused_ms;                /* when somebody was last refused for what it cannot read; 0: never */
	uint64_t needed;                    /* what the master has, if that is more than this program reads; else 0 */
};

void format_level_open(struct writer *w)
{
	w->level = must_calloc(1, sizeof(*w->level));
}

void format_level_free(struct writer *w)
{
	free(w->level);
	w->level = NULL;
}

void format_level_connected(struct writer *w, size_t peer)
{
	w->level->peers[peer].has_told = false;
}

static void refuse_follower(struct writer *w, struct link *l, const struct peer_message *hello)
{
	struct format_level *f = w->level;
	const struct peer_message msg = { .type = MESSAGE_REFUSE, .epoch = replica_epoch(w->core) };

	if (f->refused_ms == 0 || clock_mono_ms() > f->refused_ms + TELL_MS) {
		f->refused_ms = clock_mono_ms();
		log_event(LOG_ERROR, "driver.level.refused", LOG_STR("member", w->peers[l->peer].name),
		          LOG_U64("reads", hello->reads), LOG_U64("needs", store_format_level(w->partition->store)));
	}
	/* One of the first release would dial again at once. So it waits for an answer, until it takes this connection
	 * for dead. */
	if (hello->reads > 0)
		link_send(l, &msg);
}

/* Follower: the master's entries are beyond us. */
static void stay_away(struct writer *w, struct link *l, uint64_t needs)
{
	struct format_level *f = w->level;

	if (f->needed != needs)
		log_event(LOG_ERROR, "driver.level.unread", LOG_STR("master", w->peers[l->peer].name),
		          LOG_U64("needs", needs), LOG_U64("reads", STORE_FORMAT_LEVEL),
		          LOG_STR("do", "run the version that the other members run"));
	f->needed = needs;
	links_note_refused(w, true);
	links_disconnect(w, l->peer);
}

bool format_level_message(struct link *l, const struct peer_message *msg)
{
	struct writer *w = l->writer;
	struct format_level *f = w->level;
	struct peer_level *told = &f->peers[l->peer];
	bool is_answer = msg->type == MESSAGE_WELCOME || msg->type == MESSAGE_OFFER || msg->type == MESSAGE_REFUSE;

	if (is_answer && msg->needs > STORE_FORMAT_LEVEL) {
		stay_away(w, l, msg->needs);
		return false;
	}
	if (is_answer)
		f->needed = 0;
	if (msg->type != MESSAGE_HELLO)
		return true;
	told->reads = msg->reads;
	told->has_told = true;
	if (replica_role(w->core) != REPLICA_MASTER || msg->reads >= store_format_level(w->partition->store))
		return true;
	refuse_follower(w, l, msg);
	return false;
}

uint64_t format_level_of_peer(const struct writer *w, size_t peer)
{
	return w->level->peers[peer].has_told ? w->level->peers[peer].reads : 0;
}

/* Member I is here and reads more than is in force. */
static bool is_ready(const struct writer *w, size_t i)
{
	const struct peer_level *told = &w->level->peers[i];

	return i == w->self ||
	       (w->peers[i].link != NULL && told->has_told && told->reads > store_format_level(w->partition->store));
}

bool format_level_is_too_low(const struct writer *w)
{
	return w->number > 0 && store_format_level(w->partition->store) < STORE_LEVEL_PARTITIONS;
}

/* A server without an archive keeps the way back to the previous version. */
static uint64_t wanted_level(const struct writer *w)
{
	const struct store *s = w->partition->store;

	return store_archive(s) != NULL || store_format_level(s) >= STORE_LEVEL_ARCHIVE ? STORE_FORMAT_LEVEL
	                                                                                : STORE_LEVEL_ARCHIVE - 1;
}

bool format_level_is_due(const struct writer *w)
{
	struct format_level *f = w->level;

	if (!w->is_gate_open || store_format_level(w->partition->store) >= wanted_level(w) ||
	    clock_mono_ms() < f->not_before_ms)
		return false;
	for (size_t i = 0; i < w->count; i++) {
		if (!is_ready(w, i))
			return format_level_is_too_low(w);
	}
	return true;
}

bool format_level_awaits_first_attempt(const struct writer *w)
{
	return w->count == 1 && w->level->not_before_ms == 0 &&
	       store_format_level(w->partition->store) < wanted_level(w);
}

void format_level_put_off(struct writer *w)
{
	struct format_level *f = w->level;

	f->not_before_ms = clock_mono_ms() + AGAIN_MS;
}

enum store_result format_level_add(struct writer *w, struct arena *a)
{
	struct format_level *f = w->level;
	struct intent_answer answer;
	uint64_t level = wanted_level(w);

	for (size_t i = 0; i < w->count; i++) {
		if (i != w->self && f->peers[i].reads < level)
			level = f->peers[i].reads;
	}
	if (format_level_is_too_low(w))
		level = STORE_LEVEL_PARTITIONS;
	f->intent = (struct intent){ .op = INTENT_LEVEL, .level = { level } };
	store_turn_add(w->partition->store, &f->intent, a, &answer);
	if (answer.result != STORE_OK)
		format_level_put_off(w);
	else
		log_event(LOG_INFO, "driver.level.raised", LOG_U64("level", level), LOG_U64("lsn", answer.lsn));
	return answer.result;
}

void format_level_status(const struct writer *w, struct buffer *to)
{
	struct format_level *f = w->level;
	uint64_t level = store_format_level(w->partition->store);
	bool is_master = replica_role(w->core) == REPLICA_MASTER;
	member_set_t holding = 0, unable = 0;
	char words[512];

	for (size_t i = 0; is_master && i < w->count; i++) {
		if (level < wanted_level(w) && !is_ready(w, i))
			holding |= (member_set_t)1 << i;
		if (i != w->self && w->peers[i].link != NULL && f->peers[i].has_told && f->peers[i].reads < level)
			unable |= (member_set_t)1 << i;
	}
	json_key_u64(to, "format_level", level);
	json_key_u64(to, "format_level_max", wanted_level(w));
	member_names(w, holding, words, sizeof(words));
	json_key_string(to, "format_level_held_by", bytes_of(words));
	member_names(w, unable, words, sizeof(words));
	json_key_string(to, "format_level_too_old", bytes_of(words));
	json_key_u64(to, "format_level_needed", f->needed);
}

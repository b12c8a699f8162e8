/* XJMAPWATCH, by which a frontend learns that JMAP accounts may have changed (docs/internals/formats.md, "Push"). */
#include <stdio.h>
#include <stdlib.h>

#include "account_watcher.h"
#include "alloc.h"
#include "answer.h"
#include "backend_wing.h"
#include "dispatch.h"
#include "session_private.h"

#define MAX_JMAP_WATCHES (1u << 22)    /* of one connection */
#define MAX_UNREAD_REPORTS (32u << 20) /* bytes */

struct jmap_watch {
	struct account_watcher watcher;
	struct session *session;
	uint64_t number;
};

/* NULL: this program has no JMAP. */
static const struct backend_wing *watching_wing(const struct session *s)
{
	BACKEND_WINGS_EACH (wing, s->backend, start_watcher)
		return wing;
	return NULL;
}

static void report_jmap_change(struct account_watcher *watcher)
{
	const struct jmap_watch *w = LIST_OBJECT(watcher, struct jmap_watch, watcher);
	char line[48];

	(void)snprintf(line, sizeof(line), "* XJMAPCHANGED %llu\r\n", (unsigned long long)w->number);
	if (session_pending(w->session) > MAX_UNREAD_REPORTS)
		session_bye(w->session, "too many reports are unread");
	else if (w->session->state != SESSION_ENDING)
		session_write_str(w->session, line);
}

/* W may be NULL. */
static void free_jmap_watch(struct jmap_watch *w)
{
	if (w != NULL)
		watching_wing(w->session)->stop_watcher(&w->watcher);
	free(w);
}

void session_end_jmap_watches(struct session *s)
{
	if (s->jmap_watches == NULL)
		return;
	MAP_EACH (entry, s->jmap_watches)
		free_jmap_watch(entry.value);
	map_fini(s->jmap_watches);
	free(s->jmap_watches);
	s->jmap_watches = NULL;
}

enum cmd_step cmd_xjmapwatch(struct session *s, struct command *cmd)
{
	const struct bytes *words = cmd->c.words;
	const struct backend_wing *wing = watching_wing(s);
	const bool adds = cmd->c.word_count == 3;
	struct jmap_watch *w;
	uint64_t number;

	if (!session_is_of_frontend(s))
		return answer_no(cmd, "NOPERM", "only frontends watch JMAP accounts");
	if (wing == NULL)
		return answer_no(cmd, "CANNOT", "this server has no JMAP");
	if ((!adds && cmd->c.word_count != 1) || !bytes_to_u64(words[0], UINT64_MAX, &number) ||
	    (adds && (words[2].n == 0 || words[2].n > NAMES_MAX || bytes_find(words[2], '\0') < words[2].n)))
		return answer_bad(cmd, "expected a number, alone or with a user and a root");
	if (s->jmap_watches == NULL)
		s->jmap_watches = must_calloc(1, sizeof(*s->jmap_watches));
	free_jmap_watch(map_take_u64(s->jmap_watches, number));
	if (!adds)
		return answer_ok(cmd, "done");
	if (s->jmap_watches->n >= MAX_JMAP_WATCHES)
		return answer_no(cmd, "LIMIT", "this connection watches too many accounts");
	w = must_alloc(sizeof(*w));
	*w = (struct jmap_watch){ .watcher.changed = report_jmap_change, .session = s, .number = number };
	(void)map_put_u64(s->jmap_watches, number, w);
	wing->start_watcher(&w->watcher, s->client.shard, words[2], words[1]);
	return answer_ok(cmd, "done");
}

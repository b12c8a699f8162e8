/* last_failover.c - the new master knows why: it has either asked for the term itself, or was given it. */
#include "last_failover.h"

#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "json.h"

bool last_failover_note(struct last_failover *f, const struct ballot *b, const char *self, struct bytes master,
                        const char *reason)
{
	bool has_taken = b->voters != 0 && (b->asked.kind == VOTE_TAKE || b->asked.kind == VOTE_TAKE_EMPTY);
	bool has_ended = f->has_master_ended;

	f->has_master_ended = false;
	if (master.n == 0 || bytes_equal_str(master, f->to))
		return false;
	memcpy(f->from, f->to, sizeof(f->from));
	(void)snprintf(f->to, sizeof(f->to), "%.*s", BYTES_FMT(master));
	f->reason = bytes_equal_str(master, self) && reason[0] != '\0' ? reason : NULL;
	f->at_ms = clock_mono_ms();
	if (!bytes_equal_str(master, self))
		f->why = "";
	else if (has_taken)
		f->why = has_ended ? "ended" : "silent";
	else
		f->why = "handed_over";
	return true;
}

bool last_failover_was_unserved(const struct last_failover *f)
{
	return f->reason != NULL && strcmp(f->reason, LAST_FAILOVER_UNSERVED) == 0;
}

void last_failover_json(const struct last_failover *f, struct buffer *to)
{
	if (f->from[0] == '\0')
		return;
	json_key(to, "last_failover");
	buffer_add_u8(to, '{');
	json_key_string(to, "from", bytes_of(f->from));
	json_key_string(to, "to", bytes_of(f->to));
	json_key_string(to, "why", bytes_of(f->why));
	if (f->reason != NULL)
		json_key_string(to, "reason", bytes_of(f->reason));
	if (last_failover_was_unserved(f))
		json_key_bool(to, "unserved", true);
	json_key_u64(to, "ago_s", (clock_mono_ms() - f->at_ms) / 1000);
	buffer_add_u8(to, '}');
}

/* story_print.c - the story in sentences, or as JSON. Senders choose much of the text, so nothing that a terminal would
 * obey is printed. */
#include "story.h"

#include <string.h>

#include "json.h"
#include "utc.h"
#include "utf8.h"

#define SHOWN_MAX 300 /* bytes of a value in a sentence */

/* {key} is a field. What stands in [ ] is left out unless all its fields are there. */
#define AS_UID "[ as UID {uid}][ as UIDs {uids}]"
#define BY_WHOM "[ by {user}][ at {client}][ ({via})]"
#define OF_MANY "[; messages: {count}]"
#define ENVELOPE "[ from {from}][ for {to}]"
#define JUDGED "judged" ENVELOPE "[ at {client}]"
#define SCORE "[; spam score {score}][, from the filter's rules {symbols}]"
#define HEADER_FIELDS "[, From: {author}][, Subject: {subject}]"
static const char *const story_sentences[TRACE_KINDS] = {
	[TRACE_RELAYED] = "accepted" ENVELOPE "[ from the MTA at {client}]; {server} took it[ in {dur} s]",
	[TRACE_DELIVERED] = "delivered" ENVELOPE " to {mbox}" AS_UID "[, {size} bytes]",
	[TRACE_DUPLICATE] = "came again[ for {to}] and was not stored: {mbox} has had it before",
	[TRACE_REFUSED] = "refused" ENVELOPE "[: {why}]",
	[TRACE_DEFERRED] = "deferred" ENVELOPE "[: {why}]",
	[TRACE_FILED] = "Sieve filed it" ENVELOPE " into {mbox}" AS_UID "[, {size} bytes]",
	[TRACE_DISCARDED] = "Sieve discarded it" ENVELOPE " instead of keeping it in {mbox}",
	[TRACE_QUEUED] = "the Sieve script of {user} put it into the outbox[ for {to}][ for {mbox}]",
	[TRACE_REDIRECTED] = "redirected[ to {to}] for {user}: the MTA took it",
	[TRACE_SUBMITTED] = "submitted[ from {from}]" BY_WHOM "[, {size} bytes]",
	[TRACE_SENT] = "sent" ENVELOPE ": the MTA took it",
	[TRACE_UNSENT] = "the outbox gave up on it[ for {to}][ for {mbox}][: {why}]",
	[TRACE_RETURNED] = "a notice of non-delivery was stored in {mbox}" AS_UID,
	[TRACE_APPENDED] = "appended to {mbox}" AS_UID BY_WHOM "[, {size} bytes]",
	[TRACE_COPIED] = "copied from {old_mbox} to {mbox}" AS_UID BY_WHOM OF_MANY,
	[TRACE_EXPUNGED] = "[UID {uid} ][UIDs {uids} ]expunged from {mbox}" BY_WHOM OF_MANY,
	[TRACE_RESTORED] = "undeleted in {mbox}" AS_UID OF_MANY,
	[TRACE_CREATED] = "mailbox {mbox} created" BY_WHOM,
	[TRACE_RENAMED] = "mailbox {old_mbox} renamed to {mbox}" BY_WHOM,
	[TRACE_DELETED] = "mailbox {mbox} deleted" BY_WHOM OF_MANY,
	[TRACE_PURGED] = "the deleted mailbox {mbox} was removed permanently",
	[TRACE_DEPARTED] = "mailbox {mbox} moved to another server or partition",
	[TRACE_JUDGED] = JUDGED ": {why}" SCORE,
	[TRACE_COMMAND_REFUSED] =
		"refused a command of {user} at {client}[ ({program})][ in {mbox}]: {command} -> {why}",
	[TRACE_COMMAND_RECORDED] = "{client}[ ({program})]: {command} -> {why}[, {dur} s]",
	[TRACE_COMMANDS_OMITTED] = "{client}[ ({program})]: further commands are omitted, because {why}",
	[TRACE_MTA_OPENED] = "Postfix began to receive {queue}" BY_WHOM,
	[TRACE_MTA_NAMED] = "Postfix read the header of {queue}",
	[TRACE_MTA_ACCEPTED] = "Postfix queued it as {queue}[, from {from}][, sent by {user}][ at {client}][ ({via})]"
			       "[, {size} bytes]",
	[TRACE_MTA_REFUSED] = "Postfix refused it" ENVELOPE "[ at {client}][: {why}]",
	[TRACE_MTA_POSTPONED] = "Postfix refused it for now" ENVELOPE "[ at {client}][: {why}]",
	[TRACE_MTA_FILTERED] = "the filter added {why}",
	[TRACE_MTA_DISCARDED] = "Postfix discarded it[ for {to}][: {why}]",
	[TRACE_MTA_SENT] = "Postfix sent it[ for {to}][ to {server}][: {why}]",
	[TRACE_MTA_DEFERRED] = "Postfix deferred it[ for {to}][ ({mbox})][: {why}]",
	[TRACE_MTA_BOUNCED] = "Postfix gave up[ for {to}][ ({mbox})][: {why}]",
	[TRACE_MTA_EXPIRED] = "Postfix gave up, because {queue} has waited too long",
	[TRACE_MTA_RETURNED] = "Postfix queued a notice of non-delivery as {why}",
	[TRACE_MTA_HELD] = "{queue} was put on hold[: {why}]",
	[TRACE_MTA_RELEASED] = "{queue} was released",
	[TRACE_MTA_DELETED] = "{queue} was deleted from the queue",
};

static const char *sentence_of(const struct trace_line *l)
{
	if (l->kind == TRACE_FILED && bytes_equal_str(l->text[TRACE_OUTCOME], "junk"))
		return "filed as spam" ENVELOPE " into {mbox}" AS_UID "[, {size} bytes]";
	/* `log_addresses` may have removed the reason. */
	if (l->kind == TRACE_JUDGED && l->text[TRACE_WHY].n == 0)
		return JUDGED ": the outcome is {outcome}[, and the reason is {reason}][ ({scope})]" SCORE;
	return story_sentences[l->kind];
}

static void add_shown(struct buffer *to, struct bytes value)
{
	for (struct bytes rest = bytes_sub(value, 0, SHOWN_MAX); rest.n > 0;) {
		size_t n = utf8_valid(rest);
		const uint32_t c = n > 0 ? utf8_value(rest, n) : 0;

		if (utf8_disturbs_line(c)) {
			buffer_addf(to, "\\x%02x", rest.p[0]);
			n = 1;
		} else {
			buffer_add(to, bytes_sub(rest, 0, n));
		}
		rest = bytes_from(rest, n);
	}
	if (value.n > SHOWN_MAX)
		buffer_add_str(to, "...");
}

static void add_story_number(struct buffer *to, const struct trace_line *l, size_t i)
{
	if (i == TRACE_DUR)
		buffer_addf(to, "%.6f", (double)l->number[i] / 1e6);
	else
		buffer_add_u64(to, l->number[i]);
}

/* False: L lacks it. */
static bool add_story_field(struct buffer *to, const struct trace_line *l, struct bytes key)
{
	const size_t before = to->n;

	for (size_t i = 0; i < TRACE_TEXTS; i++) {
		if (bytes_equal_str(key, trace_text_keys[i]))
			add_shown(to, l->text[i]);
	}
	for (size_t i = 0; i < TRACE_NUMBERS; i++) {
		if (l->number[i] != 0 && bytes_equal_str(key, trace_number_keys[i]))
			add_story_number(to, l, i);
	}
	return to->n > before;
}

static void add_sentence(struct buffer *to, const struct trace_line *l, const char *form)
{
	size_t opened = 0;
	bool is_complete = true;

	for (const char *p = form; *p != '\0'; p++) {
		if (*p == '[') {
			opened = to->n;
			is_complete = true;
		} else if (*p == ']') {
			to->n = is_complete ? to->n : opened;
		} else if (*p == '{') {
			const size_t n = strcspn(++p, "}");

			is_complete = add_story_field(to, l, bytes_make(p, n)) && is_complete;
			p += n;
		} else {
			buffer_add_u8(to, (uint8_t)*p);
		}
	}
}

static void add_story_time(struct buffer *to, uint64_t us)
{
	char text[UTC_TEXT];

	utc_text((int64_t)(us / 1000000), "%Y-%m-%dT%H:%M:%S", text);
	buffer_addf(to, "%s.%03uZ", text, (unsigned)(us / 1000 % 1000));
}

/* With this message's UIDs in place of sets. */
static struct trace_line line_of_event(const struct story_event *e)
{
	struct trace_line l = e->line;

	if (e->uid != 0) {
		l.text[TRACE_UIDS] = l.text[TRACE_OLD_UIDS] = BYTES_NONE;
		l.number[TRACE_UID] = e->uid;
		l.number[TRACE_OLD_UID] = e->old_uid;
		l.number[TRACE_PART] = 0;
	}
	return l;
}

static bool holds_message(const struct story_place *p)
{
	return !p->is_expunged && !p->is_mailbox_gone;
}

/* ---- text ---- */

/* In a list of many messages, only the events that decide about one describe it. */
static bool shows_header_fields(const struct trace_line *l)
{
	return l->kind != TRACE_RELAYED && !trace_is_of_mta(l);
}

static void write_header_fields(const struct story *s, struct buffer *to)
{
	for (const struct story_event *e = s->events; e < s->events + s->event_count; e++) {
		if (e->is_told && e->line.text[TRACE_AUTHOR].n + e->line.text[TRACE_SUBJECT].n > 0) {
			add_sentence(to, &e->line, "[From: {author}\n][Subject: {subject}\n]");
			return;
		}
	}
}

static void write_story_events(const struct story *s, struct buffer *to, int width)
{
	struct bytes delivery = BYTES_NONE;

	for (size_t i = 0; i < s->event_count; i++) {
		const struct trace_line l = line_of_event(&s->events[i]);

		if (!s->events[i].is_told || l.number[TRACE_PART] > 1)
			continue;
		if (!s->is_of_mailbox && bytes_equal_str(l.text[TRACE_VIA], "LMTP") && l.number[TRACE_SIZE] > 0 &&
		    !bytes_equal(l.text[TRACE_ID], delivery)) {
			delivery = l.text[TRACE_ID];
			add_sentence(to, &l, "Delivery {id}[ of <{msgid}>][, queue id {queue}]\n");
		}
		add_story_time(to, l.time_us);
		buffer_addf(to, "  %-*s  ", width, s->events[i].host->node->name);
		add_sentence(to, &l, sentence_of(&l));
		if (s->is_of_mailbox)
			add_sentence(to, &l, shows_header_fields(&l) ? "[ <{msgid}>]" HEADER_FIELDS : "[ <{msgid}>]");
		buffer_add_u8(to, '\n');
	}
}

static bool story_is_complete(const struct story *s)
{
	for (const struct story_host *h = s->hosts; h < s->hosts + s->host_count; h++) {
		if (h->state != HOST_ANSWERED || h->is_cut || h->lost > 0 || h->gap_us > s->events[0].line.time_us)
			return false;
	}
	return true;
}

static void write_story_places(const struct story *s, struct buffer *to)
{
	size_t count = 0;

	for (size_t i = 0; i < s->place_count; i++) {
		if (!holds_message(&s->places[i]))
			continue;
		buffer_add_str(to, count++ == 0 ? "\nLast seen in " : "         and ");
		add_shown(to, s->places[i].mailbox);
		buffer_addf(to, " as UID %llu\n", (unsigned long long)s->places[i].uid);
	}
	if (count == 0)
		buffer_add_str(to, "\nThese records show no mailbox that has it.\n");
	if (!story_is_complete(s))
		buffer_add_str(to, "This history may be incomplete: see the records below.\n");
}

static void write_story_host(const struct story_host *h, struct buffer *to)
{
	if (h->state == HOST_TOO_OLD) {
		buffer_add_str(to, "TOO OLD: its version keeps no record");
	} else if (h->state == HOST_FAILED) {
		buffer_addf(to, "NO ANSWER: %s", h->why.what);
	} else if (h->is_limited) {
		buffer_add_str(
			to, "LIMITED: its version finds only the exact envelope sender, and no recipients or subjects");
	} else if (h->oldest_us == 0) {
		buffer_add_str(to, "empty");
	} else {
		buffer_add_str(to, "back to ");
		add_story_time(to, h->oldest_us);
	}
	if (h->gap_lines > 0) {
		buffer_addf(to, "; %llu lines are missing before ", (unsigned long long)h->gap_lines);
		add_story_time(to, h->gap_us);
	}
	if (h->lost > 0)
		buffer_addf(to, "; the last %llu lines could not be written", (unsigned long long)h->lost);
	buffer_add_str(to, h->is_cut ? "; too many lines match, older ones are left out\n" : "\n");
}

void story_write_text(const struct story *s, struct buffer *to)
{
	int width = 0;

	for (size_t i = 0; i < s->host_count; i++) {
		const int n = (int)strlen(s->hosts[i].node->name);

		width = n > width ? n : width;
	}
	if (!s->is_of_mailbox)
		write_header_fields(s, to);
	write_story_events(s, to, width);
	if (s->event_count == 0)
		buffer_addf(to, "Nothing was found.%s\n", s->user.n > 0 ? " For an alias, search with --to." : "");
	else if (!s->is_of_mailbox)
		write_story_places(s, to);
	if (s->is_cut)
		buffer_add_str(to, s->is_of_mailbox ? "Only the newest messages have all their events.\n"
		                                    : "It has been in too many places: not all were followed.\n");
	if (s->subject.n > 0 && !story_has_subjects(s))
		buffer_add_str(to, "Subjects are not recorded. To record those of future mail, run `roost config set "
		                   "trace_subjects yes`; `log_addresses` must be on too.\n");
	story_write_advice(s, to);
	buffer_add_str(to, "\nRecords:\n");
	for (size_t i = 0; i < s->host_count; i++) {
		buffer_addf(to, "  %-*s  ", width, s->hosts[i].node->name);
		write_story_host(&s->hosts[i], to);
	}
}

/* ---- JSON ---- */

static void json_story_time(struct buffer *to, const char *key, uint64_t us)
{
	if (us == 0)
		return;
	json_key(to, key);
	buffer_add_u8(to, '"');
	add_story_time(to, us);
	buffer_add_u8(to, '"');
}

static void json_story_event(const struct story_event *e, struct buffer *to)
{
	const struct trace_line l = line_of_event(e);
	struct buffer text = { 0 };

	json_sep(to);
	buffer_add_u8(to, '{');
	json_story_time(to, "time", l.time_us);
	json_key_string(to, "host", bytes_of(e->host->node->name));
	json_key_string(to, "event", bytes_of(trace_events[l.kind]));
	add_sentence(&text, &l, sentence_of(&l));
	json_key_string(to, "text", buffer_bytes(&text));
	buffer_fini(&text);
	for (size_t i = 0; i < TRACE_TEXTS; i++) {
		if (l.text[i].n > 0)
			json_key_string(to, trace_text_keys[i], l.text[i]);
	}
	for (size_t i = 0; i < TRACE_NUMBERS; i++) {
		if (l.number[i] != 0) {
			json_key(to, trace_number_keys[i]);
			add_story_number(to, &l, i);
		}
	}
	buffer_add_u8(to, '}');
}

static void json_story_place(const struct story_place *p, struct buffer *to)
{
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "mbox", p->mailbox);
	json_key_u64(to, "uidvalidity", p->uidvalidity);
	json_key_u64(to, "uid", p->uid);
	buffer_add_u8(to, '}');
}

static void json_story_host(const struct story_host *h, struct buffer *to)
{
	static const char *const states[] = {
		[HOST_ANSWERED] = "answered", [HOST_FAILED] = "failed", [HOST_TOO_OLD] = "too_old"
	};

	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "name", bytes_of(h->node->name));
	json_key_string(to, "state", bytes_of(states[h->state]));
	if (h->state == HOST_FAILED)
		json_key_string(to, "why", bytes_of(h->why.what));
	json_story_time(to, "since", h->oldest_us);
	json_key_u64(to, "lost", h->lost + h->gap_lines);
	json_key_bool(to, "cut", h->is_cut);
	json_key_bool(to, "limited", h->is_limited);
	buffer_add_u8(to, '}');
}

void story_write_json_events(const struct story *s, struct buffer *to)
{
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < s->event_count; i++) {
		if (s->events[i].is_told)
			json_story_event(&s->events[i], to);
	}
	buffer_add_u8(to, ']');
}

void story_write_json_hosts(const struct story *s, struct buffer *to)
{
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < s->host_count; i++)
		json_story_host(&s->hosts[i], to);
	buffer_add_u8(to, ']');
}

void story_write_json(const struct story *s, struct buffer *to)
{
	buffer_add_str(to, "{\"events\":");
	story_write_json_events(s, to);
	buffer_add_str(to, ",\"last_seen\":[");
	for (size_t i = 0; i < s->place_count; i++) {
		if (holds_message(&s->places[i]))
			json_story_place(&s->places[i], to);
	}
	buffer_add_str(to, "],\"hosts\":");
	story_write_json_hosts(s, to);
	json_key_bool(to, "cut", s->is_cut);
	json_key_bool(to, "records_subjects", story_has_subjects(s));
	buffer_add_str(to, "}\n");
}

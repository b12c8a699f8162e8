/* cmd_trace.c - `roost trace ID | --mailbox NAME`: what has happened to a message or a mailbox, from the records of
 * all frontends and members. */
#include <curl/curl.h>
#include <stdio.h>

#include "names.h"
#include "story.h"
#include "trace_header.h"
#include "verb_args.h"
#include "verbs.h"

#define TRACE_USAGE "MESSAGE-ID | ID | QUEUE-ID | --mailbox NAME   [--json] [-C FILE | --murder DIR]"
#define EXIT_TRACE_INCOMPLETE 3

/* NAME is as the log has it, or as an administrator's IMAP client does. */
static void begin_with_mailbox(struct story *s, struct bytes name)
{
	struct names names = names_of(s->config, BYTES_NONE, true);
	struct buffer internal = { 0 };
	struct fault why;

	story_add_mailbox(s, name);
	names.is_utf8 = !bytes_is_ascii(name);
	if (names_to_internal(&names, name, &internal, &why))
		story_add_mailbox(s, buffer_bytes(&internal));
	buffer_fini(&internal);
}

static void begin_with_id(struct story *s, struct bytes id)
{
	story_add_name(s, trace_bare_msgid(id));
	if (bytes_starts(id, BYTES_LIT("id=")))
		story_add_name(s, bytes_from(id, 3));
}

static int status_of_story(const struct story *s)
{
	for (size_t i = 0; i < s->host_count; i++) {
		if (s->hosts[i].state != HOST_ANSWERED)
			return EXIT_TRACE_INCOMPLETE;
	}
	return s->event_count == 0;
}

static int tell_story(struct story *s, bool is_json)
{
	struct buffer out = { 0 };
	struct cluster c;
	struct fault why;

	if (!cluster_read(s->config, &c, &why))
		return verb_failed("trace", &why);
	s->host_count = c.front_count + c.member_count;
	s->hosts = arena_array(&s->arena, s->host_count, sizeof(*s->hosts));
	for (size_t i = 0; i < s->host_count; i++)
		s->hosts[i].node = i < c.front_count ? &c.fronts[i] : &c.members[i - c.front_count];
	(void)curl_global_init(CURL_GLOBAL_DEFAULT); /* before threads; a failure shows at each host */
	story_follow(s);
	story_hang_up(s);
	(is_json ? story_write_json : story_write_text)(s, &out);
	(void)fwrite(out.p, 1, out.n, stdout);
	buffer_fini(&out);
	cluster_fini(&c);
	return status_of_story(s);
}

int verb_trace(int argc, char **argv)
{
	struct verb_args a;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_JSON | VERB_MAILBOX, 0, 1,
	                            TRACE_USAGE);
	struct story s = { .config = a.config };

	if (status == 0 && a.count == 1 && a.mailbox == NULL)
		begin_with_id(&s, bytes_of(a.words[0]));
	if (status == 0 && a.count == 0 && a.mailbox != NULL && a.mailbox[0] != '\0')
		begin_with_mailbox(&s, bytes_of(a.mailbox));
	if (status == 0 && s.term_count == 0) {
		(void)fprintf(stderr, "usage: roost trace %s\n", TRACE_USAGE);
		status = EXIT_USAGE;
	}
	if (status == 0)
		status = tell_story(&s, a.is_json);
	buffer_fini(&s.terms);
	map_fini(&s.names);
	map_fini(&s.lines);
	arena_fini(&s.arena);
	verb_args_fini(&a);
	return status;
}

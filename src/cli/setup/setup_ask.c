/* setup_ask.c - the questions. An answer is the value of an option; after a wrong one the question is asked again. */
#include <stdio.h>
#include <stdlib.h>

#include "setup_private.h"

static const char *read_setup_answer(struct setup *s, const char *question, bool is_needed, struct fault *why)
{
	const char *answer = NULL;
	char *line = NULL;
	size_t size = 0;

	(void)printf("%s%s: ", question, is_needed ? "" : " (Enter for none)");
	(void)fflush(stdout);
	if (getline(&line, &size, stdin) >= 0)
		answer = arena_str(&s->arena, bytes_trim(bytes_of(line)));
	else
		(void)fault_set(why, FAULT_CLIENT, "no answer; nothing was written");
	free(line);
	return answer;
}

/* Add --KIND with PREFIX and the answer as its value. */
static bool ask_for_option(struct setup *s, const char *question, const char *kind, const char *prefix, bool is_needed,
                           struct fault *why)
{
	for (;;) {
		const char *answer = read_setup_answer(s, question, is_needed, why);
		struct setup before = *s;

		if (answer == NULL)
			return false;
		if ((answer[0] == '\0' && !is_needed) ||
		    setup_plan_add(s, kind, arena_printf(&s->arena, "%s%s", prefix, answer), why))
			return true;
		/* Nothing of a wrong answer counts. */
		before.arena = s->arena;
		*s = before;
		(void)printf("  %s\n", why->what);
	}
}

static bool ask_for_servers(struct setup *s, struct fault *why)
{
	for (char letter = 'a'; letter <= 'z'; letter++) {
		const char *name = arena_printf(&s->arena, "backend%c", letter);
		const char *question = arena_printf(&s->arena,
		                                    "Hosts that store the mail of the server %s, usually two", name);

		if (setup_list_has(&s->servers, name))
			continue;
		if (!ask_for_option(s, question, "server", arena_printf(&s->arena, "%s=", name), s->servers.count == 0,
		                    why))
			return false;
		if (!setup_list_has(&s->servers, name))
			break;
	}
	return true;
}

bool setup_ask(struct setup *s, struct fault *why)
{
	if (s->old_hosts > 0)
		(void)printf("%s already holds a cluster. Your answers are added to it.\n", s->dir);
	(void)printf("Give hosts as DNS names or IP addresses, separated by spaces. A host may have several "
	             "roles.\n");
	return (s->mupdates.count > 0 ||
	        ask_for_option(s, "Hosts of the mupdate servers, three or one", "mupdate", "", true, why)) &&
	       ask_for_servers(s, why) &&
	       ask_for_option(s, "Hosts of frontends", "frontend", "", s->frontends.count == 0, why) &&
	       ask_for_option(s, "Public name of the frontends, such as mail.example.org", "public-name", "", false,
	                      why);
}

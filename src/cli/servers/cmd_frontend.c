/* cmd_frontend.c - `roost frontend forget NAME`: remove a frontend that will not return from the status. */
#include <stdio.h>

#include "cluster.h"
#include "verb_args.h"
#include "verbs.h"

#define FORGET_MS 20000

int verb_frontend_forget(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 2, 2,
	                            "forget NAME [-C FILE | --murder DIR]");

	if (status == 0) {
		const struct bytes name = bytes_of(a.words[1]);

		if (cluster_command(a.config, "XFORGET", &name, 1, FORGET_MS, NULL, NULL, &why))
			(void)printf("the frontend %s is forgotten\n", a.words[1]);
		else
			status = verb_failed("frontend", &why);
	}
	verb_args_fini(&a);
	return status;
}

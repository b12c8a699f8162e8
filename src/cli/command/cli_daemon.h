/* cli_daemon.h - the entry points of the three daemons. main.c passes them in, so that the commands do not depend on
 * the daemons' layers. */
#ifndef ROOST_CLI_DAEMON_H
#define ROOST_CLI_DAEMON_H

#include <stdio.h>

#include "config.h"

/* An array of daemons ends with a NULL name. */
struct cli_daemon {
	const char *name;
	bool (*run)(const struct config *c, struct fault *why);
	/* Append the problems of the configuration, and those of the files and addresses that it names. */
	void (*examine)(const struct config *c, struct fault_list *to);
	void (*examine_host)(const struct config *c, struct fault_list *to);
	const char *keys;      /* a configuration that sets all of these is meant for this daemon */
	const char *other_key; /* this one alone identifies it too; may be NULL */
	bool has_partitions;
	/* Only for the mupdate server. */
	bool (*export_records)(const struct config *c, FILE *to, struct fault *why);
	bool (*import_records)(const struct config *c, FILE *from, struct fault *why);
	bool (*convert_records)(const struct config *c, FILE *to, struct fault *why);
	bool (*run_etcd)(const struct config *c, struct fault *why);
};

#endif

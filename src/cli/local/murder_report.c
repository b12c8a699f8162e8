/* murder_report.c - what a local murder tells: murder.json for programs, a page for people. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "cluster.h"
#include "file.h"
#include "library.h"
#include "murder_private.h"
#include "node_line.h"

static void set_string(json_t *to, const char *key, const char *value)
{
	(void)json_object_set_new(to, key, json_string(value));
}

static json_t *report_daemon(const struct daemon *d)
{
	const struct services at = daemon_services(d);
	json_t *j = json_object();

	(void)json_object_set_new(j, "pid", json_integer(d->pid));
	set_string(j, "config", d->path);
	if (d->kind == DAEMON_MUPDATE) {
		set_string(j, "admin", at.at[SERVICE_ADMIN]);
		set_string(j, "address", daemon_address(d, "mupdate_listen"));
		return j;
	}
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (node_shows(&at, d->kind == DAEMON_BACKEND, (enum service)i))
			set_string(j, service_name((enum service)i), at.at[i]);
	}
	if (d->kind == DAEMON_FRONTEND)
		set_string(j, "name", d->name);
	if (d->login != NULL)
		(void)json_object_set_new(j, "login",
		                          json_pack("{s:s, s:i, s:s}", "name", d->login->name, "pid",
		                                    (int)d->login->pid, "config", d->login->path));
	return j;
}

bool murder_write_json(const struct murder *m, struct fault *why)
{
	json_t *all = json_object(), *fronts = json_array(), *servers = json_object();
	char *path = must_printf("%s/murder.json", m->dir), *text;
	bool ok;

	for (size_t i = 0; i < m->count; i++) {
		const struct daemon *d = &m->daemons[i];
		json_t *server;

		if (d->kind == DAEMON_MUPDATE) {
			(void)json_object_set_new(all, "mupdate", report_daemon(d));
		} else if (d->kind == DAEMON_FRONTEND) {
			if (json_array_size(fronts) == 0 && config_is_set(d->config, "api_listen"))
				set_string(all, "api", daemon_address(d, "api_listen"));
			(void)json_array_append_new(fronts, report_daemon(d));
		} else if (d->kind == DAEMON_BACKEND) {
			server = json_object_get(servers, d->server);
			if (server == NULL) {
				server = json_pack("{s:{}}", "members");
				(void)json_object_set_new(servers, d->server, server);
			}
			(void)json_object_set_new(json_object_get(server, "members"), d->name, report_daemon(d));
		}
	}
	(void)json_object_set_new(all, "frontends", fronts);
	(void)json_object_set_new(all, "servers", servers);
	text = json_dumps(all, JSON_INDENT(2));
	ok = text != NULL && file_replace(path, bytes_of(text), 0644, why);
	if (text == NULL)
		(void)fault_set(why, FAULT_OPERATOR, "cannot create murder.json");
	free(text);
	free(path);
	json_decref(all);
	return ok;
}

/* The member of the first pair that is not its master now. */
static const struct daemon *first_replica(const struct murder *m)
{
	const struct daemon *replica = &m->daemons[2];
	struct fault ignored;
	struct cluster c;

	if (!cluster_read(m->client, &c, &ignored))
		return replica;
	for (size_t i = 0; i < c.server_count; i++) {
		if (strcmp(c.servers[i].master, m->daemons[2].name) == 0)
			replica = &m->daemons[1];
	}
	cluster_fini(&c);
	return replica;
}

static void print_tries(const struct murder *m, const struct daemon *front)
{
	const struct daemon *next_master = first_replica(m);
	const struct murder_user *u = NULL;

	for (size_t i = 0; u == NULL && i < m->user_count; i++) {
		if (strcmp(m->users[i].name, "admin") != 0)
			u = &m->users[i];
	}
	(void)printf("Try:\n");
	if (u != NULL) {
		(void)printf("  curl -sS 'imap://%s/INBOX' -u '%s:%s' -T %s/hello.eml\n",
		             daemon_address(front, "imap_listen"), u->name, u->password, m->dir);
		(void)printf("  curl -sS 'imap://%s/INBOX?ALL' -u '%s:%s'\n", daemon_address(front, "imap_listen"),
		             u->name, u->password);
		(void)printf("  curl -sS 'imap://%s/INBOX;MAILINDEX=1' -u '%s:%s'\n",
		             daemon_address(front, "imap_listen"), u->name, u->password);
		if (daemon_address(front, "pop3_listen")[0] != '\0')
			(void)printf("  curl -sS 'pop3://%s/1' -u '%s:%s'\n", daemon_address(front, "pop3_listen"),
			             u->name, u->password);
		if (config_is_set(front->config, "http_listen"))
			(void)printf("  curl -sS 'http://%s/.well-known/jmap' -u '%s:%s'\n",
			             daemon_address(front, "http_listen"), u->name, u->password);
	}
	(void)printf("  %s status --murder %s\n  %s failover %s --murder %s\n", m->program, m->dir, m->program,
	             m->daemons[1].server, m->dir);
	(void)printf("  kill -9 %d   # %s, the master after that failover; service continues\n\n",
	             (int)next_master->pid, next_master->name);
}

static void print_pages(const struct daemon *front)
{
	if (config_is_set(front->config, "api_listen"))
		(void)printf("  Console:      http://%s/\n", daemon_address(front, "api_listen"));
	else
		(void)printf("  For the console, add api_listen to %s.\n", front->path);
	if (config_is_set(front->config, "http_listen"))
		(void)printf("  Account page: http://%s/account/\n", daemon_address(front, "http_listen"));
	if (config_is_set(front->config, "http_listen") && config_switch(front->config, "dav")) {
		if (ical_is_built())
			(void)printf("  CalDAV:       http://%s/dav/calendars/\n",
			             daemon_address(front, "http_listen"));
		(void)printf("  CardDAV:      http://%s/dav/addressbooks/\n", daemon_address(front, "http_listen"));
	}
	(void)printf("\n");
}

void murder_print(const struct murder *m)
{
	const struct daemon *front = NULL;

	(void)printf("\nA cluster is serving in %s\n\n", m->dir);
	for (size_t i = 0; i < m->count; i++) {
		const struct daemon *d = &m->daemons[i];

		if (d->kind == DAEMON_MUPDATE) {
			(void)printf("  %-11s mupdate %-87sstatus http://%s/\n", d->name,
			             daemon_address(d, "mupdate_listen"), daemon_address(d, "admin_listen"));
		} else if (d->kind != DAEMON_LOGIN) {
			(void)printf("  %-11s imap    %-16s lmtp %-16s  pop3 %-16s  sieve %-16s  status http://%s/\n",
			             d->name, daemon_address(d, "imap_listen"), daemon_address(d, "lmtp_listen"),
			             daemon_address(d, "pop3_listen"), daemon_address(d, "sieve_listen"),
			             daemon_address(d, "admin_listen"));
		}
		if (d->login != NULL)
			(void)printf("  %-11s with the login process %s\n", "", d->login->name);
		if (d->kind == DAEMON_FRONTEND && front == NULL)
			front = d;
	}
	(void)printf("\nMail clients use a frontend. Users (password):");
	for (size_t i = 0; i < m->user_count && i < 10; i++) {
		if (strcmp(m->users[i].name, "admin") != 0)
			(void)printf(" %s (%s)", m->users[i].name, m->users[i].password);
	}
	(void)printf(" admin (%s)\n\n", m->admin_password != NULL ? m->admin_password : "as before");
	print_pages(front);
	print_tries(m, front);
	(void)printf("Logs are in %s/log. Ctrl-C stops all daemons; the mail is kept.\n", m->dir);
	(void)fflush(stdout);
}

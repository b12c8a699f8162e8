/* setup_mupdates.c - a cluster has one mupdate server on LMDB, or three on etcd.
 *
 * Three servers that replace a single one must not serve an empty directory beside it. The file private/etcd therefore
 * records how they began: it is empty for a new cluster, and otherwise names the host of the single server. It is not
 * in the plan, so that editing the plan cannot skip the conversion. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "setup_private.h"

static bool has_member_on(const struct setup *s, const char *host)
{
	for (size_t i = 0; i < s->member_count; i++) {
		if (strcmp(s->members[i].host, host) == 0)
			return true;
	}
	return false;
}

static void choose_among(struct setup *s, bool with_members)
{
	for (size_t i = 0; i < s->hosts.count && s->mupdates.count < SETUP_ETCD_MEMBERS; i++) {
		if (has_member_on(s, s->hosts.at[i]) == with_members)
			s->mupdates.at[s->mupdates.count++] = s->hosts.at[i];
	}
}

/* Hosts without mail come first, because etcd waits for their disks. */
void setup_mupdates_choose(struct setup *s)
{
	if (s->mupdates.count > 0 || s->old_hosts > 0 || s->hosts.count < SETUP_ETCD_MEMBERS)
		return;
	choose_among(s, false);
	choose_among(s, true);
}

static const char *origin_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/private/etcd", s->dir);
}

static const char *mupdate_hosts_text(struct setup *s)
{
	const char *text = s->mupdates.at[0];

	for (size_t i = 1; i < s->mupdates.count; i++)
		text = arena_printf(&s->arena, "%s, %s", text, s->mupdates.at[i]);
	return text;
}

bool setup_mupdates_check(struct setup *s, struct fault *why)
{
	struct bytes origin;

	if (s->mupdates.count == 1)
		return true;
	if (s->mupdates.count < SETUP_ETCD_MEMBERS)
		return fault_set(why, FAULT_CLIENT,
		                 "this cluster's mupdate server is on %s; add two more hosts or none, because etcd "
		                 "needs a majority. Another cluster needs another --dir",
		                 s->mupdates.at[0]);
	if (s->mupdates.count > SETUP_ETCD_MEMBERS)
		return fault_set(why, FAULT_CLIENT,
		                 "a cluster has one mupdate server or three, not %zu (%s); to replace a host, "
		                 "edit %s/plan",
		                 s->mupdates.count, mupdate_hosts_text(s), s->dir);
	if (s->old_hosts == 0)
		return true;
	if (!setup_exists(origin_path(s))) {
		s->converted_from = s->mupdates.at[0];
		s->begins_conversion = true;
		return true;
	}
	if (!setup_read(s, origin_path(s), &origin, why))
		return false;
	if (bytes_trim(origin).n > 0)
		s->converted_from = arena_str(&s->arena, bytes_trim(origin));
	return true;
}

bool setup_mupdates_write(struct setup *s, struct fault *why)
{
	const char *path = origin_path(s);

	if (s->mupdates.count > 1)
		return file_replace(path, bytes_of(s->converted_from != NULL ? s->converted_from : ""), 0600, why);
	return unlink(path) == 0 || errno == ENOENT ||
	       fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", path);
}

bool setup_runs_etcd(const struct setup *s, const char *host)
{
	return s->mupdates.count > 1 && setup_list_has(&s->mupdates, host);
}

const char *setup_mupdate_for(const struct setup *s, const char *host, size_t i)
{
	size_t own = 0;

	while (own < s->mupdates.count && strcmp(s->mupdates.at[own], host) != 0)
		own++;
	return s->mupdates.at[(own + i) % s->mupdates.count];
}

void setup_mupdates_print(const struct setup *s)
{
	const char *const *at = s->mupdates.at;

	if (s->begins_conversion && !s->starts_hosts)
		(void)printf(
			"\nThe mupdate server on %s serves alone until you have installed all folders, and have run "
			"there:\n    roost mupdate convert\n",
			at[0]);
	if (s->old_hosts > 0 && !s->begins_conversion)
		return;
	if (s->mupdates.count > 1)
		(void)printf("\nThe mupdate servers run on %s, %s and %s. Each of these hosts needs:\n"
		             "    apt-get install etcd-server\n",
		             at[0], at[1], at[2]);
	else if (s->hosts.count >= SETUP_ETCD_MEMBERS)
		(void)printf("\nThere is no failover while %s is down. To avoid that, give three hosts to --mupdate.\n",
		             at[0]);
}

/* path_report.c - the last round, for /status.json and /metrics. */
#include <sys/param.h>

#include "clock.h"
#include "json.h"
#include "metric.h"
#include "path_private.h"

static const char *const path_state_names[] = {
	[PATH_PASSED] = "passed", [PATH_UNKNOWN] = "unknown", [PATH_FAILED] = "failed"
};

static uint64_t round_age_ms(const struct mail_path *p)
{
	return clock_mono_ms() - (p->round != NULL ? p->round->began_ms : p->wanted_ms);
}

/* A round takes at most four timeouts, and the age includes two rounds and the pause between them. */
static bool are_rounds_overdue(const struct mail_path *p)
{
	return round_age_ms(p) > config_number(p->fe->config, "mail_probe_interval_s") * 1000 + 9 * path_timeout_ms(p);
}

static enum path_state state_of_path(const struct mail_path *p)
{
	enum path_state worst = p->round == NULL || are_rounds_overdue(p) ? PATH_UNKNOWN : PATH_PASSED;

	for (size_t i = 0; p->round != NULL && i < p->round->count; i++)
		worst = MAX(worst, p->round->parts[i].state);
	return worst;
}

static void add_part_json(const struct path_part *part, struct buffer *to)
{
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "name", bytes_of(part->name));
	json_key_string(to, "title", bytes_of(part->title));
	json_key_string(to, "state", bytes_of(path_state_names[part->state]));
	if (part->address[0] != '\0') {
		json_key_string(to, "address", bytes_of(part->address));
		json_key_string(to, "unit", bytes_of(part->unit));
	}
	if (part->server[0] != '\0') {
		json_key_string(to, "server", bytes_of(part->server));
		json_key_u64(to, "epoch", part->epoch);
	}
	if (part->state != PATH_PASSED)
		json_key_string(to, "why", bytes_of(part->why));
	if (part->is_uninstalled)
		json_key_bool(to, "uninstalled", true);
	if (part->failing_since_ms != 0)
		json_key_bool(to, "failing", true);
	buffer_add_u8(to, '}');
}

void mail_path_json(struct frontend *fe, struct buffer *to)
{
	struct mail_path *p = fe->mail_path;

	if (!p->has_list)
		return;
	(void)pthread_mutex_lock(&p->lock);
	json_key(to, "mail_path");
	buffer_add_u8(to, '{');
	json_key_string(to, "state", bytes_of(path_state_names[state_of_path(p)]));
	json_key_u64(to, "age_s", round_age_ms(p) / 1000);
	json_key_bool(to, "overdue", are_rounds_overdue(p));
	json_key_u64(to, "list_changed_us", p->round != NULL ? (uint64_t)p->round->list_changed_us : 0);
	path_size_json(p, to);
	path_trial_json(p, to);
	if (p->round != NULL && p->round->lost_domain != NULL)
		json_key_string(to, "lost_domain", bytes_of(p->round->lost_domain));
	json_key(to, "parts");
	buffer_add_u8(to, '[');
	for (size_t i = 0; p->round != NULL && i < p->round->count; i++)
		add_part_json(&p->round->parts[i], to);
	buffer_add_u8(to, ']');
	if (p->round != NULL) {
		path_mismatches_json(p->round, to);
		path_renewals_json(p->round, to);
		path_signatures_json(p->round, to);
	}
	buffer_add_u8(to, '}');
	(void)pthread_mutex_unlock(&p->lock);
}

void mail_path_metrics(struct frontend *fe, struct buffer *to)
{
	struct mail_path *p = fe->mail_path;

	if (!p->has_list)
		return;
	(void)pthread_mutex_lock(&p->lock);
	metric_add(to, "roost_mail_path_proved", state_of_path(p) == PATH_PASSED);
	metric_add(to, "roost_mail_path_age_seconds", round_age_ms(p) / 1000);
	for (size_t i = 0; p->round != NULL && i < p->round->count; i++) {
		const struct path_part *part = &p->round->parts[i];

		if (part->state == PATH_UNKNOWN)
			continue;
		buffer_add_str(to, "roost_mail_path_part_up{");
		metric_add_label(to, "part", part->name);
		buffer_add_u8(to, ',');
		metric_add_label(to, "target", part->server[0] != '\0' ? part->server : part->address);
		buffer_addf(to, "} %d\n", part->state == PATH_PASSED);
	}
	(void)pthread_mutex_unlock(&p->lock);
}

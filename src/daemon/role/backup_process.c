/* backup_process.c - the job and the outcome are files in memory, so the daemon never waits for the process. */
#include "backup_process.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup_round.h"
#include "clock.h"
#include "file.h"
#include "log.h"
#include "process.h"

/* Returns 0 or an errno. */
static int spawn_backup_worker(struct backup_process *p, int input)
{
	const struct process_options o = { .program = PROCESS_SELF,
		                           .argv = (const char *const[]){ "roost", BACKUP_WORKER_COMMAND, NULL },
		                           .fds = (const int[]){ input, p->output },
		                           .fd_count = 2,
		                           .closes_other_fds = true };

	return process_start(&o, &p->pid);
}

static bool write_backup_job(int fd, const struct config *c, json_t *job, struct fault *why)
{
	struct buffer text = { 0 };
	size_t written;
	char *line;
	bool ok;

	(void)json_object_set_new(job, "config", json_string(config_path(c)));
	registry_set_number(job, "parent", (uint64_t)getpid());
	line = json_dumps(job, JSON_COMPACT);
	buffer_addf(&text, "%s\n", line);
	config_pack(c, &text);
	ok = file_pwritev(fd, &(struct iovec){ text.p, text.n }, 1, 0, "the backup's job", &written, why);
	buffer_fini(&text);
	free(line);
	return ok;
}

/* WHY is the outcome if the process has not reported one. */
static void conclude_backup_process(struct backup_process *p, const struct config *c, const struct fault *why)
{
	const char *error;

	p->pid = 0;
	file_close(&p->output);
	if (p->outcome == NULL)
		p->outcome = json_pack("{s:s, s:I}", "error", why->what, "time", (json_int_t)clock_wall_s());
	(void)json_object_set_new(p->outcome, "url", json_string(config_string(c, "backup_url")));
	error = json_get_text(p->outcome, "error");
	if (json_object_get(p->outcome, "damage") != NULL)
		log_event(LOG_WARNING, "backup.damage.found", LOG_STR("why", json_get_text(p->outcome, "damage")));
	if (json_get_number(p->outcome, "replaced") > 0)
		log_event(LOG_WARNING, "backup.damage.replaced",
		          LOG_U64("objects", json_get_number(p->outcome, "replaced")));
	if (json_object_get(p->job, "test") != NULL && error[0] != '\0')
		log_event(LOG_WARNING, "backup.test.failed", LOG_STR("why", error));
	else if (json_object_get(p->job, "test") != NULL)
		log_event(LOG_INFO, "backup.test.passed", LOG_STR("server", json_get_text(p->job, "test")));
	else if (json_object_get(p->job, "copy") != NULL && error[0] != '\0')
		log_event(LOG_WARNING, "backup.copy.failed", LOG_STR("why", error));
	else if (error[0] != '\0')
		log_event(LOG_WARNING, "backup.run.failed", LOG_STR("why", error));
	else if (json_object_get(p->job, "server") != NULL)
		log_event(LOG_INFO, "backup.run.finished", LOG_U64("bytes", json_get_number(p->outcome, "bytes")));
}

void backup_process_start(struct backup_process *p, const struct config *c, json_t *job)
{
	int input = memfd_create("backup job", MFD_CLOEXEC), error;
	struct fault why;
	bool ok;

	*p = (struct backup_process){ .job = job, .output = memfd_create("backup outcome", MFD_CLOEXEC) };
	error = input < 0 || p->output < 0 ? errno : 0;
	ok = error == 0 && write_backup_job(input, c, job, &why) && (error = spawn_backup_worker(p, input)) == 0;
	if (error != 0)
		(void)fault_errno(&why, FAULT_OPERATOR, error, "the backup process cannot be started");
	if (!ok)
		conclude_backup_process(p, c, &why);
	file_close(&input);
}

bool backup_process_poll(struct backup_process *p, const struct config *c)
{
	struct fault why;
	int status = 0;

	if (p->pid == 0 || waitpid(p->pid, &status, WNOHANG) == 0)
		return p->outcome != NULL;
	if (lseek(p->output, 0, SEEK_SET) == 0)
		p->outcome = json_loadfd(p->output, 0, NULL);
	(void)fault_set(&why, FAULT_OPERATOR, "the backup process has ended with %s %d",
	                WIFSIGNALED(status) ? "signal" : "status",
	                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	conclude_backup_process(p, c, &why);
	return true;
}

void backup_process_kill(const struct backup_process *p)
{
	if (p->pid != 0)
		(void)kill(p->pid, SIGKILL);
}

void backup_process_end(struct backup_process *p)
{
	backup_process_kill(p);
	if (p->pid != 0)
		file_close(&p->output);
	json_decref(p->job);
	json_decref(p->outcome);
	*p = (struct backup_process){ 0 };
}

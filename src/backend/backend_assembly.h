/* backend_assembly.h - the tables of a backend, joined from those of the core and of its wings. */
#ifndef ROOST_BACKEND_ASSEMBLY_H
#define ROOST_BACKEND_ASSEMBLY_H

#include "backend_wing.h"

#define BACKEND_MAX_ROWS 48

/* The lists end with NULL. */
struct backend_assembly {
	struct role_class class; /* its checks point to CHECKS */
	const struct call_handler *calls[BACKEND_MAX_ROWS];
	struct background_job *jobs[BACKEND_MAX_ROWS];
	config_check_fn *checks[BACKEND_MAX_ROWS];
	size_t call_count, job_count, check_count;
};

/* WINGS ends with NULL. */
void backend_assemble(struct backend_assembly *a, const struct role_class *class,
                      const struct backend_wing *const *wings);

#endif

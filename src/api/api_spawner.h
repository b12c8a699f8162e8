/* api_spawner.h - the process that forks a worker for each request that a frontend passes to it (api_message.h). */
#ifndef ROOST_API_SPAWNER_H
#define ROOST_API_SPAWNER_H

/* Run until the frontend closes standard input, and return the exit status. */
int api_spawner_main(void);

#endif

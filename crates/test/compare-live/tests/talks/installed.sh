/run/scripts/each_agent

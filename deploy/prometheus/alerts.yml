# Alerts for the nodes of Quern. "critical" means that calls fail now or soon; "warning" can wait for the morning.
# The thresholds are a beginning: adapt them to your traffic. Check changes with: promtool test rules alerts_test.yml
groups:
  - name: quern-cluster
    rules:
      - alert: QuernNodeDown
        expr: up{job=~"quern.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer, or refuses the token"
          advice: "See whether it is still a member: quern members"

      # A Service without pods has no targets, so that no other alert would fire.
      - alert: QuernClusterDown
        expr: >-
          max by (job) (last_over_time(up{job=~"quern.*"}[1d]))
          unless max by (job) (quern_ready) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} is ready"
          advice: "Read the log of a node, and check the control plane"

      - alert: QuernNodeNotReady
        expr: quern_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, but is not ready"
          advice: "See why on its machine: quern check --ready"

      - alert: QuernControlPlaneAway
        expr: min by (job) (quern_cluster_peer_lease_seconds_left > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has lost its control plane, and serves for at most {{ $value | humanizeDuration }} more"
          advice: "Bring NATS or etcd back. Until then no state is saved there, and no node joins"

      - alert: QuernStateLost
        expr: max by (job, store) (quern_store_lost_state) == 1
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.store }} of {{ $labels.job }} has lost state, so its grains are refused"
          advice: "Restore a backup, or continue with what is left: quern accept-loss ID"

      - alert: QuernStoreFailing
        expr: max by (job, store) (quern_store_failing) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.store }} of {{ $labels.job }} fails all calls for grain state"
          advice: "See the error, and repair its servers: quern check"

      # With the default QUERN_OUTAGE_MAX the wait ends by itself after about a minute, so this fires at once.
      - alert: QuernEvictionWaits
        expr: max by (job) (quern_cluster_evictions_waiting) > 0
        labels: {severity: critical}
        annotations:
          summary: "The grains and locks of {{ $value }} silent nodes of {{ $labels.job }} are unavailable"
          advice: "If their processes have ended, say so with quern down NODE --exited. See which ones: quern check"

      - alert: QuernMembersUnreachable
        expr: quern_cluster_members_unreachable > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} members of its cluster"
          advice: "See which ones: quern check"

      - alert: QuernMembersDisagree
        expr: max by (job) (quern_cluster_members) != min by (job) (quern_cluster_members)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The nodes of {{ $labels.job }} count different numbers of members"
          advice: "Look for a node that is cut off: quern check"

      # Every node counts each eviction, so this is a maximum and not a sum.
      - alert: QuernEvictions
        expr: max by (job) (increase(quern_cluster_changes_total{event="evicted"}[30m])) > 2.5
        labels: {severity: warning}
        annotations:
          summary: "Nodes of {{ $labels.job }} keep crashing or pausing"
          advice: "See which ones: quern timeline"

      - alert: QuernDatacenterDown
        expr: max by (job, name) (quern_datacenter_up) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} cannot call the datacenter {{ $labels.name }}"
          advice: "Unless it was drained on purpose, check its nodes and the global control plane: quern members"

      - alert: QuernHomeUnserved
        expr: max by (job, name) (quern_home_served) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No live datacenter of {{ $labels.job }} holds the home {{ $labels.name }}"
          advice: "Start its holder, or fail over with quern drain dc. See: quern datacenters"

  - name: quern-handlers
    rules:
      # Every node counts each grain, so this is a maximum and not a sum.
      - alert: QuernGrainsQuarantined
        expr: max by (job) (quern_grains_quarantined) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} grains of {{ $labels.job }} keep crashing their process, and are set aside"
          advice: "Deploy a mended release, or use quern free. See which ones: quern check"

      # Shedding takes the use below its mark again and again, so this uses the mean. A short scan does not count.
      - alert: QuernMemoryLow
        expr: avg_over_time(quern_memory_pressure[10m]) >= 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} ends idle grains early for lack of memory"
          advice: "Raise its limit, or add nodes. See the use: quern check"

      - alert: QuernMemoryFull
        expr: quern_memory_pressure == 2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses new grains for lack of memory"
          advice: "Raise its limit, or add nodes. Find long mailboxes: quern top --sort queued"

      - alert: QuernWorkerHeld
        expr: quern_held_workers > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Handlers block workers of {{ $labels.instance }}"
          advice: "See where: quern stack"

      - alert: QuernAsksTimeOut
        expr: >-
          sum by (job) (rate(quern_ask_timeouts_total[5m]))
          / sum by (job) (rate(quern_asks_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the asks in {{ $labels.job }} time out"
          advice: "See what they wait for: quern waits"

      # The quantiles of the summary cover the whole life of a node, so this uses the mean of the recent samples.
      - alert: QuernMailboxesSlow
        expr: >-
          sum by (job, class) (rate(quern_mailbox_wait_seconds_sum[5m]))
          / sum by (job, class) (rate(quern_mailbox_wait_seconds_count[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Messages for {{ $labels.class }} wait {{ $value | humanizeDuration }} on average"
          advice: "Find the longest mailboxes: quern top --sort queued"

      - alert: QuernDeadLetters
        expr: sum by (job, reason) (rate(quern_dead_letters_total{reason!="system_stopping"}[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps losing messages ({{ $labels.reason }})"
          advice: "See them, and what to do: quern dead-letters"

      - alert: QuernMessagesParked
        expr: max by (job, queue) (quern_parked_messages) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has parked messages in {{ $labels.queue }}"
          advice: "See, replay or discard them: quern parked"

      - alert: QuernDeliveryBlocked
        expr: sum by (job) (quern_delivery_blocked) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A receiver in {{ $labels.job }} keeps failing on a message"
          advice: "Find the node, whose log has the error: quern check"

      - alert: QuernActorsRestart
        expr: sum by (job, class) (increase(quern_restarts_total[10m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Handlers of {{ $labels.class }} keep throwing"
          advice: "See the errors: quern timeline"

      - alert: QuernOutboxStuck
        expr: min_over_time(quern_outbox_unconfirmed[15m]) > 0 and resets(quern_outbox_unconfirmed[15m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The outboxes of {{ $labels.instance }} do not get shorter"
          advice: "Its log names the receivers that do not confirm."

      - alert: QuernGrainMovesFail
        expr: sum by (job) (rate(quern_grain_moves_failed_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Grains of {{ $labels.job }} fail to move"
          advice: "See the errors: quern timeline"

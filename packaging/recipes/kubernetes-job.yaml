# Runs the image of the Dockerfile until its job is done. The two claims must exist.
apiVersion: batch/v1
kind: Job
metadata:
  name: model
spec:
  backoffLimit: 6 # counts only kills that no rule below covers, as for a lack of memory
  podReplacementPolicy: Failed # the next pod starts when this one has ended
  podFailurePolicy:
    rules:
      - action: Ignore # Cairn has stopped the job, and the next pod resumes it
        onExitCodes: { containerName: model, operator: In, values: [85] }
      - action: Ignore # the pod was evicted or preempted, or its node is lost
        onPodConditions: [{ type: DisruptionTarget, status: "True" }]
      # A container that is lost in a reboot of its node has the status 255.
      - action: FailJob # the program has failed, or Cairn refuses the resume
        onExitCodes: { containerName: model, operator: NotIn, values: [137, 143, 255] }
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 120 # must exceed the time of a snapshot
      hostname: model # needed only if /work is on a network file system and /results is not
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch # the default changes all modes at each start
      containers:
        - name: model
          image: model:1.0 # every pod must get the same image
          env:
            - { name: HOME, value: /work }
          volumeMounts:
            - { name: work, mountPath: /work }
            - { name: results, mountPath: /results }
      volumes:
        - { name: work, persistentVolumeClaim: { claimName: model-work } }
        - { name: results, persistentVolumeClaim: { claimName: model-results } }

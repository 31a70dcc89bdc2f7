# Unpack Cairn's archive as cairn/ beside this file, and put your program into app/.
#   docker build -t model .
#   docker run --rm --stop-timeout 120 -v model-work:/work -v model-results:/results model
# The same `docker run` resumes the job after a stop (status 85) or a kill.
ARG BASE=python:3.12-slim
FROM $BASE
COPY cairn/ /opt/cairn/
COPY app/ /app/
ENV PATH=/opt/cairn/bin:$PATH
# The snapshots are kept in the working directory, so it must be a volume.
WORKDIR /work
# In this form no shell is in between, and Cairn gets the SIGTERM.
# Each container's log gets only the new lines, so write results to a volume.
ENTRYPOINT ["cairn", "--new-lines"]
CMD ["python3", "/app/model.py"]

// Does the jobs of clients.py with kafkajs.
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import kafkajs from 'kafkajs'

function connect(job, retries) {
  const pem = job.certificate ? readFileSync(job.certificate) : undefined
  const sasl = {
    mechanism: job.mechanism,
    username: job.user,
    password: job.secret,
    oauthBearerProvider: async () => ({ value: job.secret }),
  }
  return new kafkajs.Kafka({
    brokers: [job.address],
    ssl: { ca: readFileSync('ca.crt'), cert: pem, key: pem },
    sasl: job.mechanism ? sasl : undefined,
    connectionTimeout: 30000,
    retry: { retries, initialRetryTime: 50 },
    logCreator: () => ({ log }) => console.error(JSON.stringify(log)),
  })
}

async function produce(job) {
  const producer = connect(job, 1).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    await producer.send({ topic: job.topic, messages: job.values.map(value => ({ value })) })
    return {}
  } finally {
    await producer.disconnect()
  }
}

async function consume(job) {
  const consumer = connect(job, 8).consumer({ groupId: job.topic, maxWaitTimeInMs: 50 })
  const values = []
  try {
    await consumer.connect()
    await consumer.subscribe({ topic: job.topic, fromBeginning: true })
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, event => reject(event.payload.error))
      consumer.on(consumer.events.COMMIT_OFFSETS, () => values.length >= job.values.length && resolve())
      consumer.run({ eachMessage: async ({ message }) => values.push(message.value.toString()) }).catch(reject)
    })
    return { values }
  } finally {
    await consumer.disconnect()
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const job = JSON.parse(line)
  const answer = await { produce, consume }[job.action](job).catch(error => ({ error: String(error) }))
  console.log(JSON.stringify(answer))
}

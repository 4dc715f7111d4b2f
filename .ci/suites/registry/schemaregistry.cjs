// Does the jobs of clients.py with @confluentinc/schemaregistry. kafkajs carries the records.
const { randomUUID } = require('node:crypto')
const { createInterface } = require('node:readline')
const protobuf = require('@bufbuild/protobuf')
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
const sr = require('@confluentinc/schemaregistry')
const { Kafka, Partitioners } = require('kafkajs')

const { VALUE } = sr.SerdeType
const kafka = new Kafka({
  brokers: [process.env.OTTLA_BOOTSTRAP],
  connectionTimeout: 30000,
  logCreator: () => ({ log }) => console.error(JSON.stringify(log)),
})

async function serializer(client, { topic, schema, header }) {
  const schemaIdSerializer = header ? sr.HeaderSchemaIdSerializer : sr.PrefixSchemaIdSerializer
  if (schema.kind === 'PROTOBUF') {
    const files = protobuf.fromBinary(FileDescriptorSetSchema, Buffer.from(schema.descriptors, 'base64'))
    const registry = protobuf.createFileRegistry(files)
    const inner = new sr.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true, registry, schemaIdSerializer })
    return (row, headers) => inner.serialize(topic, protobuf.fromJson(registry.getMessage(schema.message), row), headers)
  }
  // The other two serializers would infer a schema from each row, so it is registered first.
  const references = []
  for (const [name, text] of Object.entries(schema.imports)) {
    const { version } = await client.registerFullResponse(name, { schemaType: schema.kind, schema: text })
    references.push({ name, subject: name, version })
  }
  await client.register(`${topic}-value`, { schemaType: schema.kind, schema: schema.text, references })
  const Serializer = schema.kind === 'AVRO' ? sr.AvroSerializer : sr.JsonSerializer
  const inner = new Serializer(client, VALUE, { useLatestVersion: true, validate: true, schemaIdSerializer })
  return (row, headers) => inner.serialize(topic, row, headers)
}

function deserializer(client, { topic, schema }) {
  const Deserializer = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer, PROTOBUF: sr.ProtobufDeserializer }[schema.kind]
  const inner = new Deserializer(client, VALUE, { validate: true })
  return async ({ value, headers }) => {
    const row = await inner.deserialize(topic, value, headers)
    if (schema.kind !== 'PROTOBUF') return row
    return protobuf.toJson(inner.fileRegistry.getMessage(row.$typeName), row, { useProtoFieldName: true, alwaysEmitImplicit: true })
  }
}

async function produce(client, job) {
  const serialize = await serializer(client, job)
  const messages = []
  for (const row of job.rows) {
    const headers = {}
    messages.push({ value: await serialize(row, headers), headers })
  }
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    // kafkajs makes one batch of each call, however large.
    while (messages.length) await producer.send({ topic: job.topic, messages: messages.splice(0, 500) })
    return {}
  } finally {
    await producer.disconnect()
  }
}

async function consume(client, job) {
  const consumer = kafka.consumer({ groupId: randomUUID(), maxWaitTimeInMs: 50 })
  const messages = []
  try {
    await consumer.connect()
    await consumer.subscribe({ topic: job.topic, fromBeginning: true })
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, event => reject(event.payload.error))
      consumer.run({ eachMessage: async ({ message }) => messages.push(message) >= job.count && resolve() }).catch(reject)
    })
  } finally {
    await consumer.disconnect()
  }
  const deserialize = deserializer(client, job)
  const rows = []
  for (const message of messages) rows.push(await deserialize(message))
  return { rows }
}

createInterface({ input: process.stdin }).on('line', async line => {
  const job = JSON.parse(line)
  const client = new sr.SchemaRegistryClient({ baseURLs: [process.env.OTTLA_REGISTRY] })
  const answer = await { produce, consume }[job.action](client, job).catch(error => {
    console.error(error)
    return { error: String(error), status: error.status }
  })
  console.log(JSON.stringify(answer))
})
